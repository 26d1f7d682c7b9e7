package install

import (
	"context"
	"slices"

	"github.com/starling-swarm/starling/node/install/internal/probe"
	"github.com/starling-swarm/starling/node/update"
)

// The defaults of a Watch.
const (
	DefaultProbeEvery   = probe.DefaultProbeEvery   // interval between checks
	DefaultProbeTimeout = probe.DefaultProbeTimeout // timeout of one check
	DefaultFailAfter    = probe.DefaultFailAfter    // consecutive failures that fail the payload
)

type (
	// A Prober runs one health check. Its Probe method returns nil if the payload is healthy.
	Prober = probe.Prober
	// An ExecProbe runs the command Argv. Exit code 0 means healthy.
	ExecProbe = probe.ExecProbe
	// An HTTPProbe sends a GET request to URL. A 2xx response means healthy.
	HTTPProbe = probe.HTTPProbe
	// A FileProbe checks the age and contents of the file at Path, which the payload writes.
	FileProbe = probe.FileProbe
	// A Watch is a named Prober with its interval, timeout, failure threshold and start period.
	Watch = probe.Watch
	// A ProbeAnswer is a probe's latest success, or its latest failure that reached Watch.FailAfter.
	ProbeAnswer = probe.ProbeAnswer
)

// Probes runs all watches (scheduled health probes) of one payload and combines their results. The
// payload is healthy when the latest check of every watch passed, and failed when a watch has
// failed FailAfter times in a row. If neither is the case, no result is sent.
type Probes struct {
	monitor    *probe.Monitor
	more       Watching   // may be nil
	starter    starter    // may be nil
	configured configured // may be nil
}

// NewProbes validates the watches. Without watches, a payload is healthy as long as it runs.
func NewProbes(watches []Watch) (*Probes, error) {
	m, err := probe.NewMonitor(watches)
	return &Probes{monitor: m}, err
}

// A Watching driver provides probes for the running release, in addition to the configured ones.
type Watching interface {
	Watches() []Watch
}

// Also adds the probes that the driver d provides to the configured probes. The driver's probes run
// each time the payload starts. If d is a driver of this package that starts programs, a FileProbe
// or HTTPProbe also ignores the files and servers that an earlier run left behind. Call this method
// before Run.
func (p *Probes) Also(d Driver) {
	p.more, _ = d.(Watching)
	p.starter, _ = d.(starter)
	p.configured, _ = d.(configured)
}

// Run runs the probes until ctx is cancelled. Call it again each time the payload starts, because
// the period in which failures are ignored (Watch.StartAfter) is measured from the call.
func (p *Probes) Run(ctx context.Context) error { return p.RunWith(ctx, nil) }

// RunWith is Run with additional watches for this start of the payload.
func (p *Probes) RunWith(ctx context.Context, further []Watch) error {
	if p.more != nil {
		further = slices.Concat(further, p.more.Watches())
	}
	if p.configured != nil {
		ctx = p.configured.configs().redacting(ctx, Payload{})
	}
	return p.monitor.Run(ctx, further, startOf(ctx, p.starter))
}

// Results returns the channel on which Run sends the combined results.
func (p *Probes) Results() <-chan update.Probe { return p.monitor.Results() }

// Last returns the latest result of each probe since the payload started. While Run is not active,
// it returns the configured probes without results.
func (p *Probes) Last() []ProbeAnswer { return p.monitor.Last() }
