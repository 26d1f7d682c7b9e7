package diagnostics

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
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
