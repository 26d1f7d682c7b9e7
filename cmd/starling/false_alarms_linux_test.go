package main

import (
	"context"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/node/api"
)

// falseAlarms collects what an operator would take for a problem in a swarm that has none.
type falseAlarms map[string]bool

// watchForFalseAlarms polls the operator's node during an action. It fails the benchmark if the node shows
// a warning, an offline member, or a failed update.
func watchForFalseAlarms(b *testing.B, socket string, action func()) {
	operator := api.Dial(socket)
	defer operator.Close()
	ctx, stop := context.WithCancel(b.Context())
	defer stop()
	seen, ended := falseAlarms{}, make(chan error, 1)
	go func() {
		var err error
		for err == nil && async.Sleep(ctx, time.Second) {
			err = seen.poll(b.Context(), operator)
		}
		ended <- err
	}()
	action()
	stop()
	require.NoError(b, <-ended)
	require.Empty(b, slices.Sorted(maps.Keys(seen)), "false alarms")
}

func (f falseAlarms) poll(ctx context.Context, operator *api.Client) error {
	status, err := operator.Status(ctx)
	if err != nil {
		return err
	}
	for _, w := range status.Warnings {
		if w.Code != "rollout_missing" { // it rightly lists the robots that have not rolled back yet
			f[w.Code+": "+w.Text] = true
		}
	}
	all, err := operator.Nodes(ctx)
	if err != nil {
		return err
	}
	for _, n := range all.Nodes {
		if n.State != "alive" && n.State != "suspect" { // a member refutes a suspicion before it counts as offline
			f[string(n.ID)+" is "+n.State] = true
		}
		for _, r := range n.Reports {
			if r.Result == "failed" {
				f[string(n.ID)+" has failed: "+r.Reason] = true
			}
		}
	}
	return nil
}
