package configcmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/configfile"
)

func TestDifferenceOfALargeFleetIsShort(t *testing.T) {
	from := []fleetconfig.Entry{{Name: "MAP", Value: "hall1"}, {Name: "OLD", Value: ""}, {Name: "TOKEN", Value: "hunter2"}}
	to := []fleetconfig.Entry{{Name: "MAP", Value: "hall2"}, {Name: "TOKEN", Secret: &fleetconfig.Secret{ID: "a"}}}
	for i := 1; i <= 100; i++ {
		robot := fleetconfig.Scope{Robot: fmt.Sprintf("r%03d", i)}
		to = append(to, fleetconfig.Entry{Name: "ID", Value: fmt.Sprint(i), Scope: robot}, fleetconfig.Entry{Name: "LOG", Value: "info", Scope: robot})
	}
	changes := changesOf(configfile.Compare(from, to))
	var short, full strings.Builder
	printChanges(&cli.Env{Out: &short}, changes)
	require.Equal(t, `  CHANGE    VARIABLE   FOR          VALUE
  added     ID         100 robots   r001: 1, r002: 2, …, r100: 100
  added     LOG        100 robots   info
  changed   MAP        fleet        hall1 → hall2
  REMOVED   OLD        fleet        ""
  changed   TOKEN      fleet        (secret)
  (shortened; to see every value, run: starling config diff -v)
`, short.String())

	printChanges(&cli.Env{Out: &full, Verbose: true}, changes)
	require.Regexp(t, `added +ID +robot r057 +57\n`, full.String())
	(&cli.Env{Out: &full}).PrintJSON(changes)
	require.NotContains(t, full.String(), "hunter2")
}

func TestSecretOfOneLineLosesItsLineBreak(t *testing.T) {
	for in, want := range map[string]string{"a b \n": "a b ", "\ufeffa\r\n": "a", "a": "a", "a\nb\n": "a\nb\n"} {
		value, err := readSecret(&cli.Env{In: strings.NewReader(in)}, "TOKEN")
		require.NoError(t, err)
		require.Equal(t, want, value)
	}
	_, err := readSecret(&cli.Env{In: strings.NewReader("\n")}, "TOKEN")
	require.ErrorContains(t, err, "is empty")
}
