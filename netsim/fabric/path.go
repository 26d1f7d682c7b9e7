package fabric

import (
	"cmp"
	"math"
	"time"
)

// A path holds the current properties of one direction between two hosts. It combines the hops of
// the route and the faults that cover them.
type path struct {
	version uint64        // Net.version when the path was computed
	until   time.Duration // when the path must be recomputed, because its route may be stale

	ok          bool
	why         Kind // the reason if ok is false
	hops        []*Host
	steps       []step     // the servers that a packet uses, without duplicates; the sender's come first
	senderSteps int        // number of leading steps that the sender waits for before it sends more
	sends       []send     // the originating cell of each transmission, for airtime statistics
	crossings   []crossing // the uplinks of sites, for traffic statistics
	latency     time.Duration
	jitter      []jitter
	loss        float64       // loss rate of the hops themselves
	losses      []probability // losses caused by faults
	bursts      []burst
	copies      []probability // duplicates
	flips       []probability // corruptions
	late        []late        // reorderings
	mtu         int
	clog        *activeFault // the Clog that holds all traffic, or nil
	slow        []float64    // for each hop, the factor on its transmission time

	hop      int    // while a fault is being applied: the covered hop, or -1 for the whole path
	affected uint64 // number of keys derived for the fault that is being applied
}

// A step is a server on a path, with the cost of a packet on that server.
type step struct {
	*server
	cost
	shared  bool          // a radio channel, where acknowledgements also use airtime
	classes bool          // urgent traffic has priority
	limit   time.Duration // the backlog above which packets are dropped; zero means unlimited
}

// A cost is a transmission time per packet and per byte.
type cost struct {
	packet time.Duration
	byte   float64 // nanoseconds
}

func (c cost) work(packets, bytes int) time.Duration {
	return c.packet*time.Duration(packets) + time.Duration(c.byte*float64(bytes))
}

type send struct {
	cell *cell
	cost
}

// A jitter is an exponentially distributed component of a delay, with its random key.
type jitter struct {
	key  uint64
	mean time.Duration
}

// A probability is the rate of a fault, with its random key.
type probability struct {
	key   uint64
	share float64
}

type burst struct {
	key uint64
	Burst
}

type late struct {
	probability
	by time.Duration
}

// loopback is the latency from a host to itself.
const loopback = 10 * time.Microsecond

// currentPath returns the path of l, recomputing it if it is stale.
func (l *link) currentPath(currentPath time.Duration) *path {
	n := l.from.net
	if l.path == nil || l.path.version != n.version || currentPath >= l.path.until {
		l.path = n.findPath(l, currentPath)
	}
	return l.path
}

// findPath computes the path of l, including the links and radio channels (servers) that it
// occupies and their transmission costs.
func (n *Net) findPath(l *link, now time.Duration) *path {
	hops, until := n.route(l.from, l.to, now)
	p := n.basePath(l.from, l.to, hops)
	p.version, p.until = n.version, until
	if !p.ok {
		return p
	}
	for i := range p.slow {
		n.addSteps(p, p.slow[i], hops[i], hops[i+1])
	}
	return p
}

// basePath computes the path from a to b over the given hops. It does not add the links and radio
// channels (servers) that the path occupies.
func (n *Net) basePath(a, b *Host, hops []*Host) *path {
	p := &path{ok: true, mtu: math.MaxUint16, hops: hops}
	switch {
	case a == b:
		p.latency, p.hops = loopback, hops[:1]
		return p
	case len(hops) == 0:
		return p.refuse(NoRoute)
	}
	p.slow = make([]float64, len(hops)-1)
	for i := range p.slow {
		p.slow[i] = 1
		p.addHop(hops[i], hops[i+1])
	}
	for _, f := range n.faults {
		p.overlay(f, a.index, b.index)
	}
	return p
}

func (p *path) refuse(why Kind) *path {
	p.ok, p.why = false, why
	return p
}

// overlay applies fault f to each hop of p that the fault selects. The arguments from and to are
// the host indexes of the path's endpoints. If f selects no hop but does select this pair of
// endpoints, overlay applies f once to the whole path.
func (p *path) overlay(f *activeFault, from, to int) {
	hit := false
	p.affected = 0
	for p.hop = range p.hops[1:] {
		if f.covers(p.hops[p.hop].index, p.hops[p.hop+1].index) {
			f.fault.affect(p, f)
			hit = true
		}
	}
	if p.hop = -1; !hit && f.covers(from, to) {
		f.fault.affect(p, f)
	}
}

// signal returns the loss rate due to distance, and reports whether b is in range of a. It
// considers only positions, sites and radios.
func signal(a, b *Host) (lost float64, ok bool) {
	if a.radio.Range == 0 || b.radio.Range == 0 {
		return 0, a.radio.Range == b.radio.Range
	}
	d := a.at.distance(b.at)
	return distanceLoss(d, a.radio.Range), a.radio.Name == b.radio.Name && a.site == b.site && d < a.radio.Range
}

// addHop extends p by the hop between hosts a and b. It adds that hop's latency, jitter, loss and
// MTU.
func (p *path) addHop(a, b *Host) {
	far, ok := signal(a, b)
	switch {
	case !ok:
		p.refuse(NoRoute)
		return
	case !a.powered, b != p.hops[len(p.hops)-1] && !b.powered: // the sender or a relay is powered off
		p.refuse(HostOff)
		return
	}
	from, to := radios(a, b)
	p.latency += (from.Latency + to.Latency) / 2
	if j := (from.Jitter + to.Jitter) / 2; j > 0 {
		p.jitter = append(p.jitter, jitter{forJitter + uint64(len(p.jitter)), j})
	}
	for _, share := range []float64{(from.Loss + to.Loss) / 2, far} {
		p.loss = 1 - (1-p.loss)*(1-share)
	}
	if from.Burst.Begin > 0 {
		p.bursts = append(p.bursts, burst{uint64(len(p.bursts)), from.Burst})
	}
	p.mtu = min(p.mtu, from.MTU, to.MTU)
	p.addUplinkDelays(a, b)
}

// addSteps adds to p the links and radio channels (servers) that the hop from a to b occupies.
// Their cost per byte is multiplied by the factor slow.
func (n *Net) addSteps(p *path, slow float64, a, b *Host) {
	from, to := radios(a, b)
	up := costOf(from.Rate/slow, from.Overhead)
	if from.Shared {
		n.forEachOccupiedCell(a, b, func(c *cell) { p.step(step{server: &c.server, cost: up, shared: true, classes: from.Classes}) })
		p.sends = append(p.sends, send{n.cell(n.square(a)), up})
		if d := from.Duty; d > 0 {
			p.step(step{server: &a.up, cost: cost{time.Duration(float64(up.packet) / d), up.byte / d}})
		}
	} else {
		p.step(step{server: &a.up, cost: up})
	}
	p.senderSteps = cmp.Or(p.senderSteps, len(p.steps))
	p.addUplinkSteps(a, b, slow)
	switch {
	case to.AccessPoint: // the access point transmits the packet, even if it came over the air
		down, channel := costOf(to.Rate/slow, to.Overhead), n.cell(n.square(b))
		p.step(step{server: &channel.server, cost: down, shared: true, classes: to.Classes})
		p.sends = append(p.sends, send{channel, down})
	case !to.Shared:
		down := costOf(cmp.Or(to.Down, to.Rate)/slow, to.Overhead)
		p.step(step{server: &b.down, cost: down, limit: down.work(0, to.Queue)})
	case from.Name != to.Name: // the last stretch uses the receiver's own channel
		down := costOf(to.Rate/slow, to.Overhead)
		n.forEachOccupiedCell(b, b, func(c *cell) { p.step(step{server: &c.server, cost: down, shared: true, classes: to.Classes}) })
	}
}

// radios returns the radios at both ends of the hop from a to b, with the changes of Config.Tune
// applied.
func radios(a, b *Host) (from, to *Radio) {
	tune := a.net.cfg.Tune
	if tune == nil {
		return &a.radio, &b.radio
	}
	from, to = new(a.radio), new(b.radio)
	tune(a.name, b.name, from, to)
	return from, to
}

func costOf(bitsPerSecond float64, overhead time.Duration) cost {
	return cost{overhead, 8e9 / bitsPerSecond}
}

// step appends s to p. If p already has a step for the same server, the costs of s are added to
// that step instead.
func (p *path) step(s step) {
	for i := range p.steps {
		if have := &p.steps[i]; have.server == s.server {
			have.packet += s.packet
			have.byte += s.byte
			return
		}
	}
	p.steps = append(p.steps, s)
}

// Packet sizes in bytes. The headers include the IP header.
const (
	udpHeader = 28
	tcpHeader = 40
	minMTU    = 68 // RFC 791
	maxMSS    = 1460
)

// mss returns the maximum segment size: the stream payload of one packet, in bytes.
func (p *path) mss() int { return min(p.mtu-tcpHeader, maxMSS) }

// meanLoss returns the long-run loss rate. Corruption counts as loss, because streams retransmit
// corrupted packets.
func (p *path) meanLoss() float64 {
	pass := 1 - p.loss
	for _, c := range p.losses {
		pass *= 1 - c.share
	}
	for _, b := range p.bursts {
		pass *= 1 - b.mean()
	}
	for _, c := range p.flips {
		pass *= 1 - c.share
	}
	return 1 - pass
}

// oneWay returns the mean one-way delay, excluding queueing.
func (p *path) oneWay() time.Duration {
	d := p.latency
	for _, j := range p.jitter {
		d += j.mean
	}
	return d
}

// bottleneckCost returns the transmission time of one byte at the bottleneck, in nanoseconds.
func (p *path) bottleneckCost() float64 {
	var most float64
	for i := range p.steps {
		most = max(most, p.steps[i].byte)
	}
	return most
}
