package human

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLabels(t *testing.T) {
	for text, site := range map[string]string{
		"site=north,role=hil":          "north",
		"site = north, role = hil,":    "north",
		"site=010;role=hil":            "010",
		"site=hall 1 role=hil":         "hall 1",
		"site=,role=hil":               "",
		`site="Portland, OR",role=hil`: "Portland, OR",
	} {
		got, err := Labels(text)
		require.NoError(t, err, text)
		require.Equal(t, map[string]string{"site": site, "role": "hil"}, got, text)
	}
	for text, want := range map[string]string{
		"":                 "KEY=VALUE",
		"=north":           "KEY=VALUE",
		"r1,site=north":    "KEY=VALUE",
		"site=north,south": `'site="north,south"' for a single value`,
		"site=a,site=b":    `either "a" or "b"`,
	} {
		_, err := Labels(text)
		require.ErrorContains(t, err, want, text)
	}
}
