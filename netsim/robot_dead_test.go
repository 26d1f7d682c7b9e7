package netsim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/install"
)

func TestARobotWithoutPowerDoesNotSwitch(t *testing.T) {
	p := &payload{r: &robot{}} // has no world or driver, so using either panics
	for name, call := range map[string]func() error{
		"activate": func() error { return p.Activate(t.Context(), install.Payload{}, false) },
		"install":  func() error { return p.Install(t.Context(), install.Payload{}) },
		"stop":     func() error { return p.Stop(t.Context()) },
		"start":    func() error { return p.Start(t.Context(), install.Payload{}) },
		"commit":   func() error { return p.Commit(t.Context(), install.Payload{}) },
	} {
		results := make(chan error)
		go func() {
			defer close(results)
			results <- call()
		}()
		_, returned := <-results
		require.False(t, returned, name)
	}
}
