package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/cmdtest"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// Importing a large image shows progress. With an older agent that reports no progress, the result
// is the same.
func TestImportShowsProgress(t *testing.T) {
	for _, older := range []bool{false, true} {
		t.Run(fmt.Sprint("older=", older), func(t *testing.T) {
			looked, looks := make(chan struct{}), 0
			path := cmdtest.Agent(t, func(w http.ResponseWriter, q *http.Request) {
				switch q.URL.Path {
				case "/v1/import":
					<-looked
					require.NoError(t, json.NewEncoder(w).Encode(api.Imported{Text: "it is here"}))
				case "/v1/work":
					if looks++; looks == 2 || older {
						close(looked)
					}
					if older {
						w.WriteHeader(http.StatusNotFound)
						return
					}
					all := []node.Work{{Kind: "import", Name: "/media/other.star", Done: 1, Total: 2}, {Kind: "import", Name: "/media/nav.star", Done: int64(looks) * 300 << 20, Total: 1200 << 20}}
					require.NoError(t, json.NewEncoder(w).Encode(node.Works{Works: all}))
				}
			})
			cl := api.Dial(path)
			defer cl.Close()
			var said bytes.Buffer
			out, err := (&Env{Err: &said, Verbose: true}).Import(t.Context(), cl, "/media/nav.star")
			require.NoError(t, err)
			require.Equal(t, "it is here", out.Text)
			if older {
				require.Empty(t, said.String())
				return
			}
			require.Contains(t, said.String(), "import nav.star   25%  300.0 MiB of 1.2 GiB\n")
			require.NotContains(t, said.String(), "other")
		})
	}
}
