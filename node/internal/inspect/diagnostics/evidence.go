package diagnostics

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"runtime/pprof"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/evidence"
	"github.com/starling-swarm/starling/node/internal/inspect/logs"
	"github.com/starling-swarm/starling/node/internal/inspect/logtext"
	"github.com/starling-swarm/starling/node/internal/inspect/spool"
	"github.com/starling-swarm/starling/node/internal/machine/crashlog"
	"github.com/starling-swarm/starling/node/internal/metrics/series"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/model"
)

const (
	// PreserveProtocol, on the bulk host, requests a piece of a member's evidence.
	PreserveProtocol         = "/starling/preserve/1"
	maxEvidenceRequestBytes  = 256
	maxEvidenceResponseBytes = spool.MaxPieceBytes + 4<<10
)

var evidenceProtocol = rpc.Method[model.EvidenceRequest, model.EvidencePiece]{
	Name: PreserveProtocol, Format: spool.Format, MaxRequest: maxEvidenceRequestBytes, MaxResponse: maxEvidenceResponseBytes, Bulk: true,
}

// Evidence returns one part of a machine's signed evidence. The evidence consists of the machine's
// documents, history, metrics and complete logs at the time of the first request. An operator's
// node may query any member. Other nodes may query only themselves.
func (rd *Records) Evidence(ctx context.Context, q *model.EvidenceRequest) (*model.EvidencePiece, error) {
	if !rd.Cluster.IsReady() {
		return nil, nodeerr.ErrNotReady
	}
	if q.Seal != "" {
		list, err := manifest.ParseDigest(q.Seal)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", nodeerr.ErrRequest, err)
		}
		return &model.EvidencePiece{Schema: model.EvidenceSchema, Data: evidence.Collected.Sign(rd.Cluster.PrivateKey, list)}, nil
	}
	m, err := rd.authorizedTarget(q.Node)
	if err != nil {
		return nil, err
	}
	var p *model.EvidencePiece
	from := rd.Cluster.ID()
	if m == nil {
		p = rd.readEvidence(ctx, q)
	} else {
		from = m.ID
		request := *q
		request.Format = spool.Format
		if p, err = evidenceProtocol.CallForUser(ctx, rd.RPC, m, request); err != nil {
			return nil, err
		}
	}
	if p.Refusal != "" {
		return nil, rpc.Refused(from, logtext.Sanitize(p.Refusal))
	}
	p.Schema = model.EvidenceSchema
	return p, nil
}

// handleEvidence responds with a piece of evidence, or with a refusal if the peer is not an
// operator.
func (rd *Records) handleEvidence(ctx context.Context, peer envelope.Key, q *model.EvidenceRequest) (*model.EvidencePiece, error) {
	if !rd.Cluster.IsPerson(peer) {
		return &model.EvidencePiece{Format: spool.Format, Refusal: OperatorsOnly}, nil
	}
	return rd.readEvidence(ctx, q), nil
}

func (rd *Records) readEvidence(ctx context.Context, q *model.EvidenceRequest) *model.EvidencePiece {
	id, of := q.ID, q.Of
	p, err := rd.spools.Piece(ctx, q, string(rd.Cluster.Dir), func(ctx context.Context, put func([]byte, bool) error) error {
		w := evidenceWriter{records: rd, v: rd.Cluster.View(), Writer: evidence.NewWriter(put)}
		w.writeAll(ctx, id, of)
		return w.Close(rd.Cluster.PrivateKey)
	})
	if err != nil {
		return &model.EvidencePiece{Format: spool.Format, Refusal: logtext.Sanitize(err.Error())}
	}
	return p
}

// maxEvidenceReleases limits how many releases have their documents included in the evidence.
// Running releases have the highest priority. Releases that appear only in the history have the
// lowest, and are added newest first.
const maxEvidenceReleases = 32

// An evidenceWriter writes a node's evidence files, which cmd/docs/guides/logs.md lists. Small and
// informative files come first, because the link may fail during the transfer.
type evidenceWriter struct {
	*evidence.Writer
	records *Records
	v       *verified.View
}

// writeAll writes all evidence files. The files normally describe this node. If the parameter "of"
// names another member, the files hold this node's records about that member instead.
func (w evidenceWriter) writeAll(ctx context.Context, request, of string) {
	self := string(w.v.ID)
	of = cmp.Or(of, self)
	w.json(evidence.AboutFile, evidence.About{Swarm: w.v.Swarm, Node: self, Key: w.v.Key, Of: of, Time: time.Now().UTC(), Request: request})
	status := w.records.Status()
	w.json("status.json", status)
	var runs, others []*model.ReleaseName
	var robot model.NodeView
	for _, m := range w.records.Nodes().Nodes {
		if m.ID == member.ID(of) && (robot.ID == "" || robot.Revoked) { // a revoked member may have had the same name
			robot = m
		}
	}
	w.json("member.json", robot)
	if of == self {
		for _, c := range status.Here {
			runs, others = append(runs, c.Running), append(others, c.Release, c.Committed)
		}
	}
	for _, r := range robot.Reports {
		runs, others = append(runs, r.Running), append(others, r.Release)
	}
	for _, c := range status.Components {
		others = append(others, c.Active, c.Previous)
	}
	w.decisions(ctx)
	w.releases(runs, others, robot.Labels)
	w.File("history.jsonl", func(to io.Writer) error {
		path := w.records.Cluster.Dir.Path("history")
		return errors.Join(copyIfExists(to, path+".1"), copyIfExists(to, path), w.records.History.WriteError())
	})
	if w.records.History.WriteError() != nil { // the newest events are only in memory
		w.json("history-in-memory.json", w.records.History.Since(0))
	}
	if of == self {
		if now, err := w.records.Metrics.View(ctx, "", false); err != nil {
			w.Lacks("machine.json", err.Error())
		} else {
			w.json("machine.json", now)
		}
		w.File("metrics.csv", w.metrics)
		w.process()
		w.logs(ctx)
	}
}

// process writes the trace of the node's last crash, and its profiles. A profile has only sizes and the names of
// functions. A trace has the text of a panic too, so its secrets are removed.
func (w evidenceWriter) process() {
	secrets, trace := w.records.Cluster.Secrets, w.records.Cluster.Dir.Path(crashlog.TraceFile)
	if len(w.records.Cluster.Crashes) > 0 {
		w.File("daemon/crash.txt", func(to io.Writer) error {
			out := secrets.Redactor().Writer(to)
			return errors.Join(copyIfExists(out, trace), out.Close())
		})
	}
	for _, name := range []string{"heap", "goroutine"} {
		w.File("daemon/"+name+".pprof", func(to io.Writer) error { return pprof.Lookup(name).WriteTo(to, 0) })
	}
}

func (w evidenceWriter) json(name string, v any) {
	w.File(name, func(to io.Writer) error {
		data, err := json.Marshal(v)
		if err == nil {
			_, err = to.Write(append(data, '\n'))
		}
		return err
	})
}

// decisions writes the trust metadata, the roster and the swarm's decisions, each with its proof.
func (w evidenceWriter) decisions(ctx context.Context) {
	some := func(name string, data []byte) {
		if len(data) > 0 {
			w.Bytes("documents/"+name, data)
		}
	}
	if w.v.Trust != nil {
		some("trust", w.v.Trust.Bundle().Encode())
	}
	some("roster", w.v.SealedRoster)
	some("genesis", w.v.SealedGenesis)
	some("halt", w.v.SealedHalt)
	chain := verified.EncodeProofs(w.v.Chain...)
	if len(chain) > consensus.MaxChain { // one file each would exceed evidence.MaxFiles
		some("chain/later", canonical.Encode(chain[consensus.MaxChain:]))
	}
	for i, p := range chain[:min(len(chain), consensus.MaxChain)] {
		some(fmt.Sprintf("chain/%03d.order", i), p.Order)
		some(fmt.Sprintf("chain/%03d.certificate", i), p.Certificate)
	}
	if p := w.v.Proven; p.Certificate != nil {
		some("order", p.Order.Encode())
		some("order.certificate", p.Certificate.Encode())
	}
	if o := w.v.Order; o != nil && o.Rollout != nil { // a robot that is not a voter may never have fetched the plan
		ctx, cancel := context.WithTimeout(ctx, w.records.Cluster.Timing.Dial)
		defer cancel()
		if _, err := w.records.Documents.Get(ctx, join.PlanDocument, o.Rollout.Plan); err != nil {
			w.Lacks("the plan of the last rollout", "not stored on this node, and no member provided it")
		}
	}
	for _, k := range []join.DocumentKind{join.PlanDocument, join.ReportDocument} {
		all, err := w.records.Cluster.Docs.All(k)
		if err != nil {
			w.Lacks("documents/"+string(k), err.Error())
		}
		for _, d := range all {
			w.document(k, d)
		}
	}
}

func (w evidenceWriter) document(k join.DocumentKind, d manifest.Digest) {
	name := fmt.Sprintf("documents/%s/%x", k, d[:])
	if data, err := w.records.Cluster.Docs.Get(k, d); err != nil {
		w.Lacks(name, "not stored on this node")
	} else {
		w.Bytes(name, data)
	}
}

// releases writes the documents and the provenance of releases. For running releases it adds the
// manifest, which has the digest of each file.
func (w evidenceWriter) releases(runs, others []*model.ReleaseName, robot map[string]string) {
	var given []manifest.Digest
	give := func(d manifest.Digest, running bool) {
		rel := w.records.Cluster.Releases.Get(d) // nil for a program that predates Starling, as the summary explains
		if rel == nil || slices.Contains(given, d) || len(given) == maxEvidenceReleases {
			return
		}
		given = append(given, d)
		w.document(join.ReleaseDocument, d)
		if !rel.Provenance.IsZero() {
			w.document(join.ProvenanceDocument, rel.Provenance)
		}
		if v := rel.For(robot); running && v != nil && !slices.Contains(given, v.Manifest) {
			given = append(given, v.Manifest)
			w.document(join.ManifestDocument, v.Manifest)
		}
	}
	for i, r := range append(runs, others...) {
		if r != nil {
			give(r.Digest, i < len(runs))
		}
	}
	for _, e := range slices.Backward(w.records.History.Since(0)) {
		if d, err := manifest.ParseDigest(e.Digest); err == nil {
			give(d, false)
		}
	}
}

func copyIfExists(to io.Writer, path string) error {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = io.Copy(to, f)
	return err
}

func (w evidenceWriter) metrics(to io.Writer) error {
	_, err := io.WriteString(to, "metric,from,values,min,median,max\n")
	for _, r := range w.records.Metrics.Series.Latest() {
		for _, p := range w.records.Metrics.Series.Between(r.Name, time.Unix(0, 0), r.At.Add(series.Retention)) {
			if err == nil {
				_, err = fmt.Fprintf(to, "%s,%s,%d,%g,%g,%g\n", r.Name, time.Unix(p.At, 0).UTC().Format(time.RFC3339), p.Count, p.Min, p.Median, p.Max)
			}
		}
	}
	return err
}

// logs writes the complete output of the daemon and the programs, unmodified except for secrets.
func (w evidenceWriter) logs(ctx context.Context) {
	secrets := w.records.Cluster.Secrets
	keep := func(folder string, s logs.Source) {
		s.Export(ctx, func(name string, fill func(io.Writer) error) {
			w.File(folder+"/"+name, func(to io.Writer) error {
				out := secrets.Redactor().Writer(to)
				return secrets.Error(errors.Join(fill(out), out.Close()))
			})
		})
	}
	if h, ok := w.records.Log.Handler().(logs.Handler); ok {
		keep("daemon", h.Ring)
	}
	for _, r := range w.records.Programs.All() {
		folder, all := "logs/"+r.Name(), r.Logs()
		if r == w.records.Programs.Agent {
			folder = "daemon"
		} else if len(all) == 0 && r != w.records.Programs.Config.Load() {
			w.Bytes(folder+"/none.txt", []byte(outputElsewhere(r.Output())+"\n"))
		}
		for _, l := range all {
			keep(folder, logs.NewSource(l))
		}
	}
}
