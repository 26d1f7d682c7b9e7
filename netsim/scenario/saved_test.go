package scenario

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Differences in spelling and file encoding do not change a scenario.
func TestCommonSpellingsAndEncodingsParse(t *testing.T) {
	const clean = `name: typed
about: A link is slow for a while.
duration: 15m
world:
  profile: lan
  links:
    - from: cart-1
      to: cart-2
      rate: 2Mbit/s
      loss: 2.5%
      one_way: true
fleet:
  - name: cart
    count: 4
releases:
  - version: "1.0"
    size: 2MB
`
	want, err := Parse("clean", []byte(clean))
	require.NoError(t, err)
	require.Equal(t, Bytes(2e6), want.Releases[0].Size)
	for _, c := range [][2]string{
		{"name: typed", "\ufeffname: typed"}, {"\n", "\r\n"}, {"\n", "\r"}, {"name: typed", "```yaml\nname: typed"}, {": ", ":\u00a0"}, {"  ", "\t"},
		{"15m", "15 min"}, {"15m", "0.25 hours"}, {"lan", "LAN"}, {"profile", "Profile"}, {"one_way", "one-way"}, {"true", "Yes"}, {"2.5%", "2,5 %"},
		{"2Mbit/s", "2 MBit/s"}, {"2MB", "2 MB"}, {"2MB", "2000KB"}, {"\"1.0\"", "“1.0”"}, {"    - from", "    – from"},
	} {
		typed := strings.ReplaceAll(clean, c[0], c[1])
		require.NotEqual(t, clean, typed, c[0])
		got, err := Parse("typed", []byte(typed))
		require.NoError(t, err, c[1])
		require.Equal(t, want, got, c[1])
	}
	for _, c := range [][3]string{
		{"15m", "15", `x.yaml:3:11: "15" has no unit: write 15s for seconds, 15m for minutes or 15h for hours`},
		{"2MB", "2M", `x.yaml:17:11: "2M" has the ambiguous unit M: write 2MB (thousands) or 2MiB (times 1024)`},
		{"  profile", "\tprofile", "x.yaml:5:1: found character that cannot start any token: the line is indented by a tab: write spaces"},
		{"typed", "J\xf6rg", "x.yaml:1:8: found a character that is not UTF-8: save the file as UTF-8"},
	} {
		_, err := Parse("x.yaml", []byte(strings.Replace(clean, c[0], c[1], 1)))
		require.ErrorIs(t, err, ErrScenario)
		require.ErrorContains(t, err, c[2]+"\n")
	}
}
