package diagnostics

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/node/internal/inspect/logs"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/model"
)

// The responding member may not have sanitised its lines.
func TestReceivedLogsAreCleaned(t *testing.T) {
	var packer join.Packer
	data, err := packer.Pack(canonical.Encode(model.Logs{Format: 1, Logs: []model.LogPage{{Name: "app", Lines: []model.LogLine{{Text: "\x1b[2J\u202e"}}}}}))
	require.NoError(t, err)
	var page model.Logs
	require.NoError(t, unpackLogs(&packer, data, &page))
	require.Equal(t, `\x1b[2J\u202e`, page.Logs[0].Lines[0].Text)
}

func TestAPersonReadsTheDaemonsLog(t *testing.T) {
	h := logs.Handler{Handler: slog.DiscardHandler, Ring: logs.NewRing()}
	h.Ring.Add("started")
	rd := &Records{Cluster: clustertest.Mixed(t), RPC: &rpc.Client{}, Programs: &programs.Set{}, Log: slog.New(h)}
	data, err := rd.handleLogs(t.Context(), clustertest.Person, canonical.Encode(model.LogsRequest{Format: logs.Format, Lines: 10}))
	require.NoError(t, err)
	var page model.Logs
	require.NoError(t, unpackLogs(&rd.RPC.Packer, data, &page))
	require.Len(t, page.Logs[0].Lines, 1)
	require.Equal(t, "started", page.Logs[0].Lines[0].Text)

	_, err = rd.handleLogs(t.Context(), clustertest.Person, canonical.Encode(model.LogsRequest{Format: logs.Format, Lines: model.MaxLogLines + 1}))
	require.Error(t, err)
}
