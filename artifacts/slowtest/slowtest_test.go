package slowtest

import (
	"flag"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSlowTestsRunOnlyOnRequest(t *testing.T) {
	run := flag.Lookup("test.run").Value
	before := run.String()
	defer func() { require.NoError(t, run.Set(before)) }()
	for _, c := range []struct {
		env, run string
		want     bool
	}{{"", "", false}, {"1", "", true}, {"", "TestX", true}, {"0", "TestX", false}} {
		t.Setenv("STARLING_SLOW", c.env)
		require.NoError(t, run.Set(c.run))
		require.Equal(t, c.want, Enabled(), c)
	}
}
