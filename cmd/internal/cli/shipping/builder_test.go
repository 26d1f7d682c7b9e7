package shipping

import (
	"context"
	"iter"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// Ship waits for the bootstrap, because an initial release would replace adopted programs on all
// robots at once.
func TestAdoptedProgramsWaitForTheStart(t *testing.T) {
	started := &node.Status{Order: &node.OrderView{}}
	waiting := &node.Status{Adopted: 2, Quorum: node.Quorum{Text: "3 have joined"}}
	then := func(all ...*node.Status) func(context.Context) iter.Seq2[*node.Status, error] {
		return func(context.Context) iter.Seq2[*node.Status, error] {
			return func(yield func(*node.Status, error) bool) {
				for _, s := range all {
					if !yield(s, nil) {
						return
					}
				}
			}
		}
	}
	c := &cli.Env{Quiet: true}
	require.NoError(t, awaitBootstrap(t.Context(), c, &node.Status{}, nil), "new robots run nothing that it could take the place of")
	require.NoError(t, awaitBootstrap(t.Context(), c, started, nil))
	require.NoError(t, awaitBootstrap(t.Context(), c, waiting, then(waiting, started)))
	err := awaitBootstrap(t.Context(), c, waiting, then(waiting, waiting))
	require.ErrorContains(t, err, "3 have joined")
	require.Equal(t, api.NoQuorum, api.ProblemOf(err).Code)
}
