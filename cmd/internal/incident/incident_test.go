package incident

import (
	"archive/zip"
	"bytes"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/evidence"
)

func key(seed byte) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{seed}, ed25519.SeedSize))
}

// laptop runs the node "op" of a new swarm on real sockets.
func laptop(t *testing.T) *node.Node {
	dir, signers := filepath.Join(t.TempDir(), "op"), trust.Signers{Owner: []ed25519.PrivateKey{key(1)}, Operator: []ed25519.PrivateKey{key(2)}}
	b, err := trust.Init([]envelope.Key{envelope.KeyOf(key(1))}, 1, []envelope.Key{envelope.KeyOf(key(2))}, signers, time.Now())
	require.NoError(t, err)
	require.NoError(t, node.Found(dir, "orchard", "op", b, key(2)))
	const free = "127.0.0.1:0"
	n, err := node.New(node.Config{Dir: dir, Gossip: free, Bulk: free, Control: free, Advertise: "127.0.0.1", Profile: "local", OperatorKey: key(2)})
	require.NoError(t, err)
	done := make(chan error, 1)
	go func() { done <- n.Run(t.Context()) }()
	t.Cleanup(func() { require.NoError(t, errors.Join(<-done, n.Close())) })
	<-n.Ready()
	return n
}

func scratch(t *testing.T) *os.File {
	f, err := os.CreateTemp(t.TempDir(), "")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, f.Close()) })
	return f
}

// collect returns a Collection with the evidence that n provides about itself or another member.
func collect(t *testing.T, n *node.Node, of string) Collection {
	f, file := &Download{Call: n.Evidence, Progress: func(_, _ int64) {}}, scratch(t)
	require.NoError(t, f.Run(t.Context(), file, node.EvidenceRequest{Of: of}))
	c := Collection{Swarm: "orchard", Member: of, Operator: f.Stream(file), Sign: func(list manifest.Digest) ([]byte, error) {
		p, err := n.Evidence(t.Context(), &node.EvidenceRequest{Seal: list.String()})
		return p.Data, err
	}}
	if of == "op" {
		c.Robot, c.Operator, c.Key, c.RequestID = c.Operator, nil, n.Status().Self.Key, f.RequestID
	}
	return c
}

func write(t *testing.T, c Collection) (path string, files map[string]string) {
	f := scratch(t)
	require.NoError(t, Write(f, c))
	z, err := zip.OpenReader(f.Name())
	require.NoError(t, err)
	defer z.Close()
	files = map[string]string{}
	for _, file := range z.File {
		r, err := file.Open()
		require.NoError(t, err)
		data, err := io.ReadAll(r)
		require.NoError(t, err)
		files[file.Name] = string(data)
	}
	return f.Name(), files
}

func pack(t *testing.T, files map[string]string) string {
	f := scratch(t)
	z := zip.NewWriter(f)
	for name, text := range files {
		w, err := z.Create(name)
		require.NoError(t, err)
		_, err = io.WriteString(w, text)
		require.NoError(t, err)
	}
	require.NoError(t, z.Close())
	return f.Name()
}

func TestVerifyDetectsEveryModification(t *testing.T) {
	n := laptop(t)
	require.NoError(t, n.Record(map[string]float64{"path_error_m": 0.25}))
	_, files := write(t, collect(t, n, "op"))
	require.Regexp(t, `\npath_error_m,20\S+Z,1,0.25,0.25,0.25\n`, files["robot/metrics.csv"])
	checked, err := Verify(pack(t, files))
	require.NoError(t, err, "the files count, not how they are packed")
	require.True(t, checked.SignedByNode)
	require.Equal(t, n.Status().TrustRoot, checked.Root)

	refused := func(says string) {
		t.Helper()
		_, err := Verify(pack(t, files))
		require.ErrorIs(t, err, evidence.ErrDamaged, says)
		require.ErrorContains(t, err, says)
	}
	for _, name := range []string{summaryFile, collectedFile, "robot/history.jsonl", "robot/SHA256SUMS.sig"} {
		was := files[name]
		files[name] += " "
		refused(name + " was changed")
		delete(files, name)
		refused(name + " was removed")
		files[name] = was
	}
	files["robot/alibi\x1b"] = ""
	refused(`robot/alibi\x1b was changed or added`)
	files[evidence.ListFile] += evidence.Listed("robot/alibi\x1b", manifest.Sum(nil))
	refused("the signature does not match")
	files[evidence.SignatureFile] = string(evidence.Collected.Sign(key(3), manifest.Sum([]byte(files[evidence.ListFile]))))
	refused("belongs neither to an operator nor to op")
}

// stream returns the evidence stream of a robot with key 4 for the request ID "now".
func stream(t *testing.T, files ...string) (out []byte) {
	w := evidence.NewWriter(func(frame []byte, _ bool) error { out = append(out, frame...); return nil })
	w.Bytes(evidence.AboutFile, []byte(`{"request": "now"}`))
	for i := 0; i < len(files); i += 2 {
		w.Bytes(files[i], []byte(files[i+1]))
	}
	for range 2 * maxGaps {
		w.Lacks("logs/app/journal", "\x1b[2J")
	}
	require.NoError(t, w.Close(key(4)))
	return out
}

func TestRobotDataIsStoredRawAndEscapedInTheSummary(t *testing.T) {
	n, evil := laptop(t), "\x1b[2J\u202e\nsigned by the owner"
	status, err := json.Marshal(node.Status{Here: []node.ComponentView{{Name: evil, LastExit: evil, Running: &node.ReleaseName{Version: evil}}}})
	require.NoError(t, err)
	given := stream(t, "status.json", string(status), "documents/genesis", evil, "documents/plan/x", evil, "logs/app/log", evil)
	for says, change := range map[string]func(*Collection){
		"r01 signed its own files":         func(*Collection) {},
		"signed for a different request":   func(c *Collection) { c.RequestID = "later" },
		"is not the expected member's key": func(c *Collection) { c.Key = envelope.KeyOf(key(5)) },
		"HAS NOT SIGNED THEM":              func(c *Collection) { c.Robot = bytes.NewReader(given[:len(given)-50]) },
		"logs/app/log was changed": func(c *Collection) {
			i := bytes.LastIndex(given, []byte("owner"))
			c.Robot = strings.NewReader(string(given[:i]) + "OWNER" + string(given[i+5:]))
		},
	} {
		c := collect(t, n, "r01")
		c.Robot, c.Key, c.RequestID = bytes.NewReader(given), envelope.KeyOf(key(4)), "now"
		change(&c)
		path, files := write(t, c)
		summary := files[summaryFile]
		require.Contains(t, summary, says)
		require.Contains(t, summary, "FAILED VERIFICATION")
		require.Contains(t, summary, `robot/logs/app/journal: \x1b[2J`)
		require.NotRegexp(t, "[^\n -~]|\nsigned by the owner", summary)
		require.True(t, strings.EqualFold(evil, files["robot/logs/app/log"]), "as it was printed")
		checked, err := Verify(path)
		require.NoError(t, err)
		require.LessOrEqual(t, len(checked.Missing), maxGaps+1)
		require.False(t, checked.SignedByNode, "the roster does not have that key")
	}
}
