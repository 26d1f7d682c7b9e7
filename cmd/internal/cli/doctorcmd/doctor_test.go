package doctorcmd

import (
	"encoding/json"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cmdtest"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/join"
)

// run runs the command in an empty swarm directory, and returns its output and exit code.
func run(t *testing.T, args ...string) (string, int) {
	var out strings.Builder
	c := &cli.Env{Out: &out, Err: &out, Args: append([]string{"doctor", "--dir", t.TempDir()}, args...)}
	root := &cobra.Command{Use: "starling", SilenceErrors: true, SilenceUsage: true}
	c.AddGlobalFlags(root)
	root.AddCommand(NewDoctor(c))
	code := c.Execute(t.Context(), root)
	return out.String(), code
}

func TestOutputAndExitCode(t *testing.T) {
	open := node.CheckupPorts{Bulk: node.CheckupOK, Control: node.CheckupOK, FullPackets: node.CheckupOK}
	agent := func(inbound node.CheckupPorts) string {
		return cmdtest.AgentReturning(t, func(r *http.Request) any {
			if r.URL.Path == "/v1/status" {
				return node.Status{Joined: true, Swarm: "orchard"}
			}
			return node.Checkup{Self: node.CheckupMember{ID: "lee", Host: "10.0.0.1", BulkPort: 7947}, Others: 1, Paths: []node.CheckupPath{{
				Peer: node.CheckupMember{ID: "r1", Role: "robot", Host: "10.0.0.2"}, Request: node.CheckupOK, Outbound: open, Inbound: inbound,
			}}}
		})
	}
	out, code := run(t, "--addr", agent(open))
	require.Zero(t, code)
	require.Contains(t, out, "\nNo problems found.\n")

	blocked := agent(node.CheckupPorts{Bulk: node.CheckupTimeout, Control: node.CheckupOK})
	out, code = run(t, "--addr", blocked)
	require.Equal(t, 1, code)
	require.Equal(t, `MEMBER   ROLE    ADDRESS    OUTBOUND   INBOUND             ROUND TRIP   LOSS
r1       robot   10.0.0.2   ok         blocked: 7947/tcp   -            -

ok       node    lee is running in swarm orchard, at 10.0.0.1
error    ports   r1 cannot reach TCP port 7947 (bulk) of lee: no response; releases cannot be downloaded from there
                 hint: open the port on lee (with ufw: sudo ufw allow 7947/tcp), and in any firewall on the way
ok       ports   lee can connect to r1
ok       mtu     Starling's largest packets pass between lee and r1

1 error, 0 warnings
`, out)

	out, code = run(t, "--addr", blocked, "--json")
	var r Result
	require.NoError(t, json.Unmarshal([]byte(out), &r))
	require.Equal(t, []any{1, 1, "port_blocked"}, []any{code, r.Errors, r.Findings[1].Code})
}

func TestWithoutANode(t *testing.T) {
	out, code := run(t)
	require.Equal(t, 7, code)
	require.Regexp(t, `error +node +no swarm found.*\n +hint: create a swarm`, out)
	out, code = run(t, "--addr", filepath.Join(t.TempDir(), "api.sock"))
	require.Equal(t, 7, code)
	require.Regexp(t, `error +node +cannot connect to the agent.*\n +hint: start the agent`, out)
	require.Regexp(t, `ok +disk`, out)

	// A listener that closes each connection is no operator's node.
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			conn.Close()
		}
	}()
	invite, err := join.New(join.Invite{
		Swarm: "orchard", Root: manifest.Sum(nil), Operator: envelope.Key{1}, Addrs: []string{l.Addr().String()}, Expires: time.Now().Add(time.Hour), Uses: 1,
	})
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "invite.json")
	require.NoError(t, os.WriteFile(file, invite.Encode(), 0o600))
	out, code = run(t, "--invite", file)
	require.Equal(t, 1, code)
	require.Contains(t, out, "cannot reach the operator's node at "+l.Addr().String())
}
