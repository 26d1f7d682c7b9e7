package scenario

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestInvalidSettingsAreRejected(t *testing.T) {
	const config = `{version: "1", component: fleet-config`
	for release, want := range map[string]string{
		`{version: "2", settings: [{name: A}]}`:                    `"settings" needs "component: fleet-config"`,
		`{version: "2", requires: A}`:                              `no release of fleet-config sets the variable "A"`,
		`{version: "2", rejects: [A]}`:                             `no release of fleet-config sets the variable "A"`,
		config + `, size: 2MiB}`:                                   `can have only "version" and "settings"`,
		config + `, settings: [{name: 2FAST}]}`:                    `"2FAST" is not a valid variable name`,
		config + `, settings: [{name: A, component: nav}]}`:        `no program has the component name "nav"`,
		config + `, settings: [{name: A, behaviour: fails-on a}]}`: `use crash-at-start with "labels: {model: a}"`,
	} {
		_, err := Parse("x.yaml", []byte(strings.Replace(base, `{version: "1.1"}`, release, 1)+invited))
		require.ErrorContains(t, err, want, release)
	}
	_, err := Parse("x.yaml", []byte(strings.Replace(base, `{version: "1.0"}, {version: "1.1"}`, config+"}", 1)+invited))
	require.ErrorContains(t, err, "settings need a program")
	_, err = Parse("x.yaml", []byte(base+`story: [{ship: {version: "1.1", with_config: "1.0"}}]`))
	require.ErrorContains(t, err, `"with_config" ships settings with a program`)
}
