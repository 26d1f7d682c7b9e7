package daemon

import (
	"encoding/json"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

func TestRelayedInState(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(node.Nodes{Nodes: []node.NodeView{
			{ID: "direct", Halted: true}, {ID: "frozen", Relayed: true, Halted: true}, {ID: "late", Relayed: true},
		}})
	}))
	require.NoError(t, server.Listener.Close())
	var err error
	server.Listener, err = net.Listen("unix", filepath.Join(t.TempDir(), "s"))
	require.NoError(t, err)
	server.Start()
	defer server.Close()
	cl := api.Dial(server.Listener.Addr().String())
	defer cl.Close()
	var names []string
	require.Eventually(t, func() bool { // the request has a short timeout
		names = relayedInState(t.Context(), cl, true)
		return names != nil
	}, time.Minute, time.Millisecond)
	require.Equal(t, []string{"frozen"}, names)
	server.Close()
	require.Empty(t, relayedInState(t.Context(), cl, true))
}
