package reports

import (
	"context"
	"errors"
	"hash/crc32"
	"log/slog"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/update"
)

const (
	// causeProtocol requests the Cause of a robot's newest report. The request is a component's name.
	causeProtocol    = "/starling/cause/1"
	maxComponentName = 64
	causeFormat      = 1
	maxCauseBytes    = 2*update.MaxDetail + 256

	// causeMetric marks a report whose robot has a Cause to add. Its value is a checksum of the Cause.
	causeMetric = "cause"

	// causeFetchers is the number of concurrent requests. maxQueuedCauses bounds the waiting requests.
	// Further ones are dropped, and queued again when the robot repeats its report.
	causeFetchers   = 4
	maxQueuedCauses = 256
)

// A Cause holds the texts that do not fit into a health report. The report has their code.
type Cause struct {
	Format uint `cbor:"0,keyasint"`
	// Reason is the full text of the reported reason Short.
	Short  string `cbor:"1,keyasint"`
	Reason string `cbor:"2,keyasint"`
	// Program is why the program of the release Running is failing or stopped.
	Running manifest.Digest `cbor:"3,keyasint"`
	Program string          `cbor:"4,keyasint"`
}

// causeChecksum returns the checksum of the Cause that h announces, if it announces one.
func causeChecksum(h *member.Health) (int64, bool) {
	m, ok := lists.Find(h.Metrics, func(m member.Metric) bool { return m.Name == causeMetric })
	return m.Value, ok
}

// HasCause reports whether the robot has texts that do not fit into its report h.
func HasCause(h *member.Health) bool {
	_, ok := causeChecksum(h)
	return ok
}

// Causes serves this robot's causes, and on an operator's node fetches those of other robots. A
// cause may quote a program's output. Like logs, it therefore goes only to operators' nodes.
type Causes struct {
	cluster *cluster.State
	rpc     *rpc.Client
	changed func()
	log     *slog.Logger
	queue   chan reportKey

	mu  sync.Mutex                // guards all
	all map[reportKey]*causeEntry // at most one for each report in the Table
}

type causeEntry struct {
	cause     Cause
	earlier   Cause // the previous shortened reason, which a rollout's reason may still quote
	have      int64 // the checksum for which cause was fetched
	announced int64 // the checksum in the newest report
	fetching  bool
	failed    bool // the last request failed
}

func newCauses(cfg Config) *Causes {
	return &Causes{
		cluster: cfg.Cluster, rpc: cfg.RPC, changed: cfg.History.NotifyChange, log: cfg.Log,
		queue: make(chan reportKey, maxQueuedCauses), all: map[reportKey]*causeEntry{},
	}
}

// attach announces a Cause in this robot's report h, unless the report already has the full texts.
func (cs *Causes) attach(h *member.Health, why cause.Cause, program string) {
	c := Cause{Format: causeFormat, Short: h.Reason, Reason: legacy.ReportText(why), Running: h.Running, Program: program}
	c.bound()
	if c.Reason != h.Reason || program != "" && program != h.Reason && program != why.Detail {
		sum := crc32.ChecksumIEEE(canonical.Encode(&c))
		h.Metrics = append(h.Metrics, member.Metric{Name: causeMetric, Value: int64(sum)})
	}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.entry(reportKey{h.Robot, h.Component}).store(c)
}

func (c *Cause) bound() {
	c.Reason, c.Program = human.OneLine(c.Reason, update.MaxDetail), human.OneLine(c.Program, update.MaxDetail)
}

func (cs *Causes) entry(k reportKey) *causeEntry {
	if cs.all[k] == nil {
		cs.all[k] = &causeEntry{have: -1}
	}
	return cs.all[k]
}

func (e *causeEntry) store(c Cause) {
	if c.Reason != e.cause.Reason && e.cause.Reason != e.cause.Short {
		e.earlier = e.cause
	}
	e.cause = c
}

// observe queues a request if the new report h announces a Cause that this node lacks.
func (cs *Causes) observe(h *member.Health) {
	sum, ok := causeChecksum(h)
	if !ok || !cs.cluster.OperatorNode || h.Leaving || h.Robot == cs.cluster.View().Self {
		return
	}
	k := reportKey{h.Robot, h.Component}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	e := cs.entry(k)
	if e.announced = sum; e.have != sum && !e.fetching {
		cs.enqueue(k, e)
	}
}

// enqueue does not block. The caller holds cs.mu.
func (cs *Causes) enqueue(k reportKey, e *causeEntry) {
	select {
	case cs.queue <- k:
		e.fetching = true
	default:
	}
}

// Run fetches announced causes until ctx ends.
func (cs *Causes) Run(ctx context.Context) error {
	var g errgroup.Group
	g.SetLimit(causeFetchers)
	for {
		select {
		case <-ctx.Done():
			return g.Wait()
		case k := <-cs.queue:
			g.Go(func() error {
				cs.fetch(ctx, k)
				return nil
			})
		}
	}
}

func (cs *Causes) fetch(ctx context.Context, k reportKey) {
	cs.mu.Lock()
	e := cs.entry(k)
	sum := e.announced
	cs.mu.Unlock()

	var c Cause
	data, err := cs.rpc.Call(ctx, cs.cluster.View().KeyOf(k.robot), causeProtocol, []byte(k.component), maxCauseBytes)
	if err == nil {
		err = canonical.DecodeFormat(data, maxCauseBytes, "cause", causeFormat, &c)
	}
	if err != nil {
		cs.log.Debug("cannot fetch the full cause", "member", k.robot, "component", k.component, "err", err)
	}
	c.bound()

	cs.mu.Lock()
	if e.fetching, e.failed = false, err != nil; err == nil {
		e.store(c)
		if e.have = sum; e.announced != sum {
			cs.enqueue(k, e)
		}
	}
	cs.mu.Unlock()
	cs.changed()
}

func (cs *Causes) handle(_ context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	if !cs.cluster.IsOperator(peer) {
		return nil, errors.New("only an operator's node may read the full cause")
	}
	c, _ := cs.Lookup(cs.cluster.View().Self, string(request))
	c.Format = causeFormat
	return canonical.Encode(&c), nil
}

// Lookup returns the last known Cause of a robot's component, which may belong to an earlier report.
// pending reports that the Cause of the newest report is expected shortly. cs may be nil.
func (cs *Causes) Lookup(robot member.Index, component string) (c Cause, pending bool) {
	if cs == nil {
		return Cause{}, false
	}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if e := cs.all[reportKey{robot, component}]; e != nil {
		return e.cause, e.fetching && !e.failed
	}
	return Cause{}, false
}

// Quoted returns the full sentence for a robot's reason that a rollout quotes in short, if it is one of
// the robot's last two reasons for the component. cs may be nil.
func (cs *Causes) Quoted(robot member.Index, component, quote string) (full string, ok bool) {
	if cs == nil {
		return "", false
	}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if e := cs.all[reportKey{robot, component}]; e != nil {
		for _, c := range []Cause{e.cause, e.earlier} {
			if legacy.QuotesReport(quote, c.Short) {
				return legacy.RewordReport(c.Reason), true
			}
		}
	}
	return "", false
}
