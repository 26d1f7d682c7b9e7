package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/bench/peer"
	"github.com/starling-swarm/starling/artifacts/store"
)

// A setup describes one run of a swarm.
type setup struct {
	system   system
	image    *image
	fetchers int
	// uplink is each member's upload limit in bytes per second. Zero means no limit. The kernel
	// enforces it, or the system itself if own is set.
	uplink        int64
	own           bool
	onePacketEach bool // see netnsNetwork
	// network, if not nil, replaces the bridge that would be created for uplink. The swarm takes
	// ownership of it.
	network *netnsNetwork
	// options, if not nil, replaces the members' default options.
	options map[string]string
}

// bound returns the lower bound on the distribution time from Kumar and Ross (2006): max(F/u, N
// F/((N+1) u)) for file size F, uplink rate u and N downloaders. If the uplink rate is unlimited,
// it returns zero.
func (s setup) bound() time.Duration {
	if s.uplink == 0 {
		return 0
	}
	n := float64(s.fetchers)
	return time.Duration(float64(s.image.size) / float64(s.uplink) * max(1, n/(n+1)) * float64(time.Second))
}

// delivered returns the total bytes that all downloaders need.
func (s setup) delivered() float64 { return float64(s.fetchers) * float64(s.image.size) }

// A swarm is a seed and its downloaders, each in its own process.
type swarm struct {
	setup
	dir      string
	argv     []string
	netns    *netnsNetwork // nil on loopback
	prepare  func() error  // bench.settle
	children []*child
	began    time.Time
}

// newSwarm starts all members and sends each of them the addresses of the others.
func (b *bench) newSwarm(ctx context.Context, s setup) (*swarm, error) {
	argv, unbuilt := b.argv(ctx, s.system)
	dir, err := os.MkdirTemp(b.dir, "swarm-")
	w := &swarm{setup: s, dir: dir, argv: argv, netns: s.network, prepare: b.settle, children: make([]*child, s.fetchers+1)}
	if err := errors.Join(unbuilt, err); err != nil {
		return nil, errors.Join(err, w.close())
	}
	if err := w.open(ctx); err != nil {
		return nil, errors.Join(err, w.close())
	}
	return w, nil
}

func (w *swarm) open(ctx context.Context) (err error) {
	if w.netns == nil && w.uplink > 0 && !w.own {
		if w.netns, err = newNetnsNetwork(w.fetchers+1, w.uplink); err != nil {
			return err
		}
		if w.onePacketEach {
			if err := w.netns.onePacketEach(); err != nil {
				return err
			}
		}
	}
	for i := range w.children {
		if err := w.start(ctx, i); err != nil {
			return err
		}
	}
	return w.connect(ctx)
}

// start starts the process of member i.
func (w *swarm) start(ctx context.Context, i int) error {
	spec := peer.Spec{
		Index: i, Seed: i == 0, Dir: filepath.Join(w.dir, fmt.Sprint(i)), Source: w.image.path, Meta: w.image.meta,
		Listen: "127.0.0.1:0", Options: map[string]string{"congestion": w.system.congestion},
	}
	if w.options != nil {
		spec.Options = w.options
	}
	var prefix []string
	switch {
	case w.netns != nil:
		spec.Listen, prefix = w.netns.addr(i)+":0", w.netns.prefix(i)
	case w.own:
		spec.UploadBytesPerSec = w.uplink
	}
	if err := os.MkdirAll(spec.Dir, 0o755); err != nil {
		return err
	}
	c, err := startChild(ctx, prefix, w.argv, spec)
	if err != nil {
		return err
	}
	w.children[i] = c
	return nil
}

// others lists the addresses of all members but i.
func (w *swarm) others(i int) []peer.Address {
	var out []peer.Address
	for k, c := range w.children {
		if k != i {
			out = append(out, c.addr)
		}
	}
	return out
}

func (w *swarm) connect(ctx context.Context) error {
	return w.each(func(i int, c *child) error {
		_, err := c.ask(ctx, "connect", "ready", w.others(i)...)
		return err
	})
}

// each runs f for all members at once.
func (w *swarm) each(f func(i int, c *child) error) error {
	errs := make([]error, len(w.children))
	var wg sync.WaitGroup
	for i, c := range w.children {
		wg.Go(func() { errs[i] = f(i, c) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// begin starts the transfer on all members.
func (w *swarm) begin() error {
	if err := w.prepare(); err != nil {
		return err
	}
	w.began = time.Now()
	return w.each(func(_ int, c *child) error { return c.tell("go") })
}

// finish waits until every downloader has the file, and returns how long the slowest took.
func (w *swarm) finish(ctx context.Context) (time.Duration, error) {
	ends := make([]time.Time, len(w.children))
	err := w.each(func(i int, c *child) error {
		if i == 0 {
			return nil
		}
		n, err := c.await(ctx, "done")
		ends[i] = n.at
		return err
	})
	var last time.Duration
	for _, at := range ends[1:] {
		last = max(last, at.Sub(w.began))
	}
	return last, err
}

// stats collects the statistics of all members.
func (w *swarm) stats(ctx context.Context) ([]peer.Stats, error) {
	out := make([]peer.Stats, len(w.children))
	err := w.each(func(i int, c *child) error {
		n, err := c.ask(ctx, "stats", "stats")
		if err == nil {
			out[i] = *n.Stats
		}
		return err
	})
	return out, err
}

// check compares the fetchers' files with the seed's.
func (w *swarm) check() error {
	var errs []error
	for _, c := range w.children[1:] {
		errs = append(errs, w.image.check(c.spec.Dir))
	}
	return errors.Join(errs...)
}

// close stops all processes and removes their files.
func (w *swarm) close() error {
	err := w.each(func(_ int, c *child) error {
		if c != nil {
			c.stop(leaveTimeout)
		}
		return nil
	})
	if w.netns != nil {
		err = errors.Join(err, w.netns.close())
	}
	return errors.Join(err, store.Remove(w.dir))
}

// A result holds the measurements of one run of a swarm.
type result struct {
	seconds       float64
	ratio         float64 // time as a multiple of the lower bound; NaN if there is none
	seedTimes     float64 // copies of the file that the seed sent; NaN if unknown
	duplicates    float64 // excess data sent, in percent of the data needed; NaN if unknown
	wire          float64 // the seed's traffic including headers, in copies of the file; NaN on loopback
	cpuPerGiB     float64 // CPU seconds of all members per GiB delivered
	commandPerGiB float64 // the part of cpuPerGiB used by the operator's command, which decrypts the key
	peakRSS       float64 // highest peak of any downloader, in MiB
}

// measure distributes the file once.
func (b *bench) measure(ctx context.Context, s setup) (r result, err error) {
	w, err := b.newSwarm(ctx, s)
	if err != nil {
		return result{}, err
	}
	defer func() { err = errors.Join(err, w.close()) }()
	if err := w.begin(); err != nil {
		return result{}, err
	}
	took, err := w.finish(ctx)
	if err != nil {
		return result{}, err
	}
	stats, err := w.stats(ctx)
	if err != nil {
		return result{}, err
	}
	if err := w.check(); err != nil {
		return result{}, err
	}
	return w.result(took, stats)
}

func (w *swarm) result(took time.Duration, stats []peer.Stats) (result, error) {
	r := result{seconds: took.Seconds(), ratio: math.NaN(), wire: math.NaN()}
	if bound := w.bound(); bound > 0 {
		r.ratio = took.Seconds() / bound.Seconds()
	}
	var sent float64
	for i, s := range stats {
		r.cpuPerGiB += s.CPUSeconds / (w.delivered() / (1 << 30))
		if i > 0 {
			r.peakRSS = max(r.peakRSS, float64(s.PeakRSSBytes)/(1<<20))
		}
		if s.SentBytes < 0 {
			sent = math.NaN()
		}
		sent += float64(s.SentBytes)
	}
	r.seedTimes = float64(stats[0].SentBytes) / float64(w.image.size)
	if stats[0].SentBytes < 0 {
		r.seedTimes = math.NaN()
	}
	r.duplicates = 100 * (sent/w.delivered() - 1)
	if w.netns != nil {
		n, err := w.netns.sent(0)
		if err != nil {
			return r, err
		}
		r.wire = float64(n) / float64(w.image.size)
	}
	return r, nil
}
