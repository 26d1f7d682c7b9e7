//go:build linux

package machines

import (
	"crypto/ed25519"
	"fmt"
	"net"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"

	"github.com/starling-swarm/starling/node"
)

// TestShipFromCI ships from a machine behind NAT whose key is in ssh-agent, while the laptop is
// off. The job's machine loses power as soon as the command has exited.
func TestShipFromCI(t *testing.T) {
	l := New(t)
	if testing.Short() {
		t.Skip("short: waits for a bootstrap and two rollouts")
	}
	t.Parallel()
	s, job := newSwarm(l, 4), l.Plain("job")
	cloud := l.NAT(s.yard, "10.77.0.254/24")
	cloud.Hide(job)
	for _, m := range s.all() {
		m.Gateway(cloud.Public)
	}
	equip(s.robots...)
	l.Boot(append(s.all(), job)...)
	s.found()
	adopt(s.robots...)
	s.wholeAgain("after joining")

	_, key, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	public, err := ssh.NewPublicKey(key.Public())
	require.NoError(t, err)
	s.laptop.Run(fmt.Sprintf("printf %q >ci.pub", ssh.MarshalAuthorizedKey(public)))
	s.laptop.Type("starling operator credential ci --release-key ci.pub", "[y/N]", "y", "assphrase", passphrase)
	s.laptop.CopyTo("ci.credential", job)
	s.laptop.Cut()

	ship := func(version, flags string) {
		t.Helper()
		serveAgent(t, job, key)
		job.Run("mkdir -p build && head -c 8M /dev/urandom >build/model && cat >build/run <<'END' && chmod +x build/run\n" + program(version) + "END")
		began := time.Now()
		out := job.Run("STARLING_CREDENTIAL=$(cat ci.credential) SSH_AUTH_SOCK=agent.sock starling ship ./build --version " + version +
			" --signer ssh-agent --quick --soak 20s --wave-soak 0s --final-soak 0s --min-healthy 1s " + flags + " 2>&1")
		require.Empty(t, job.Run("find /tmp -maxdepth 1 -name 'starling-job-*'"), out)
		job.Cut()
		t.Logf("the job took %s:\n%s", time.Since(began).Round(time.Second), indent(out))
		require.Contains(t, out, "Safe to leave: ")
		require.NotContains(t, out, "completed", "the job must leave during the rollout")
		s.arrives(version)
		s.Until(time.Minute, "the rollout completes", func() error {
			st, err := status(s.robots[0])
			if err == nil && !st.Rollout.Final {
				err = fmt.Errorf("%s", st.Rollout.Text)
			}
			return err
		})
	}
	ship("1.0", "")

	// The robots move behind their own router, so all addresses in the credential are outdated. Only
	// r1 can be reached, by a DNS name and forwarded ports.
	farm := l.NAT(s.yard, "10.77.0.253/24")
	farm.Hide(s.robots...)
	farm.ForwardPorts(s.robots[0], "7947", "7948")
	s.Until(5*time.Minute, "r1 knows the new addresses", func() error { // until then, its status shows the old quorum
		all, err := ask[node.Nodes](s.robots[0], "node ls")
		if err != nil {
			return err
		}
		for _, r := range s.robots {
			if !slices.ContainsFunc(all.Nodes, func(n node.NodeView) bool { return n.Host == r.IP() }) {
				return fmt.Errorf("no member has the address %s of %s", r.IP(), r.Name)
			}
		}
		return nil
	})
	s.Until(5*time.Minute, "the robots have a quorum again", func() error {
		st, err := status(s.robots[0])
		if err == nil && (st.Members.Alive != len(s.robots) || !st.Quorum.OK || st.Quorum.Leader == "") {
			err = fmt.Errorf("%s; %+v", st.Quorum.Text, st.Members)
		}
		return err
	})
	l.Boot(job)
	job.Run("echo '" + farm.Public + " farm.example.com' | sudo tee -a /etc/hosts")
	ship("1.1", "--peer farm.example.com")

	all, err := ask[node.Nodes](s.robots[0], "node ls")
	require.NoError(t, err)
	require.Len(t, all.Nodes, len(s.robots)+2, "the laptop, and one member for all jobs")
}

// serveAgent runs an ssh-agent with one key, on the socket agent.sock in the user's home directory.
func serveAgent(t *testing.T, m *Machine, key ed25519.PrivateKey) {
	ring, path := agent.NewKeyring(), m.Path("/home/user/agent.sock")
	require.NoError(t, ring.Add(agent.AddedKey{PrivateKey: key}))
	require.NoError(t, os.RemoveAll(path))
	l, err := net.Listen("unix", path)
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	require.NoError(t, os.Chown(path, userID, userID))
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			_ = agent.ServeAgent(ring, conn) // it ends with an error when the client disconnects
			conn.Close()
		}
	}()
}
