package diagnostics

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/evidence"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/model"
)

// A revoked member may have had the robot's name.
func TestEvidenceAboutARobotHasItsEntryAndItsRelease(t *testing.T) {
	c := clustertest.Mixed(t)
	release := manifest.Release{Format: manifest.PlainReleaseFormat, Component: "app", Version: "1.0", Counter: 1, Variants: []manifest.Variant{
		{Name: "all", Match: map[string]string{}, Manifest: manifest.Sum(nil), ManifestBytes: 1, Bytes: 1, Driver: "dirslot"},
	}}
	digest, err := c.Docs.Put(join.ReleaseDocument, release.Encode())
	require.NoError(t, err)
	robot := model.NodeView{ID: "r1", Index: 2, Reports: []model.ReportView{{Running: &model.ReleaseName{Digest: digest}}}}
	rd := &Records{
		Cluster: c, History: clustertest.History(t), Status: func() *model.Status { return &model.Status{} },
		Nodes: func() *model.Nodes {
			return &model.Nodes{Nodes: []model.NodeView{{ID: "op"}, {ID: "r1", Index: 1, Revoked: true}, robot, {ID: "r1", Index: 3, Revoked: true}}}
		},
	}
	var stream bytes.Buffer
	w := evidenceWriter{records: rd, v: c.View(), Writer: evidence.NewWriter(func(frame []byte, _ bool) error {
		_, err := stream.Write(frame)
		return err
	})}
	w.writeAll(t.Context(), "request", "r1")
	require.NoError(t, w.Close(c.PrivateKey))

	files := map[string]*bytes.Buffer{}
	require.NoError(t, evidence.Read(&stream, func(name string) (io.Writer, error) {
		files[name] = &bytes.Buffer{}
		return files[name], nil
	}))
	var entry model.NodeView
	require.NoError(t, json.Unmarshal(files["member.json"].Bytes(), &entry))
	require.Equal(t, robot.Index, entry.Index)
	require.Contains(t, files, fmt.Sprintf("documents/release/%x", digest[:]))
	require.NotContains(t, files, "metrics.csv", "the metrics describe this node")
}
