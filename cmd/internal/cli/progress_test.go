package cli

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestProgressInAPipe(t *testing.T) {
	for name, c := range map[string]struct {
		cli  Env
		want string
	}{
		"silent":            {Env{}, ""},
		"verbose":           {Env{Verbose: true}, "build   50%  1.0 MiB of 2.0 MiB\nbuild  100%  2.0 MiB of 2.0 MiB\n"},
		"verbose and quiet": {Env{Verbose: true, Quiet: true}, ""},
		"verbose in JSON":   {Env{Verbose: true, JSON: true}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			var out bytes.Buffer
			c.cli.Err = &out
			p := c.cli.StartProgress("build")
			for _, done := range []int64{1 << 20, 1<<20 + 1, 2 << 20} {
				p.Update(done, 2<<20)
			}
			p.Done()
			require.Equal(t, c.want, out.String())
		})
	}
	require.Equal(t, " 25%  512.0 MiB of 2.0 GiB, 256.0 MiB/s", formatProgress(512<<20, 2<<30, 2*time.Second))
}
