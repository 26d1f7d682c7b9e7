package invariant

import "time"

// A robot cannot distinguish a power cut from a release that hangs the machine. It must tolerate power
// cuts up to these limits, and may then blame the release.
const (
	// earlyCut is how long a start on trial may take to prove healthy: a probe interval, and 5 s of health.
	earlyCut     = 8 * time.Second
	maxEarlyCuts = 2
	// maxTrialOutages limits the reboots during trials, whenever they happen.
	maxTrialOutages = 7
	// shortBoot is like earlyCut for a committed release, which needs up to 30 s of health.
	shortBoot     = 35 * time.Second
	maxShortBoots = 3
)

// outages counts the losses of power of one payload that resemble a hung machine.
type outages struct{ early, onTrial, shortBoots int }

// add counts a loss of power after the payload has run for the given time.
func (o *outages) add(ran time.Duration, trial, clean bool) {
	if trial {
		o.onTrial++
	}
	switch {
	case clean:
	case trial && ran < earlyCut:
		o.early++
	case !trial && ran < shortBoot:
		o.shortBoots++
	}
}

// excuseBlame reports whether the robot may take the outages for a failure of the release.
func (o *outages) excuseBlame() bool {
	return o.early > maxEarlyCuts || o.onTrial > maxTrialOutages || o.shortBoots > maxShortBoots
}

// OnPowerOff records that a payload has stopped with its machine. The trial time so far still counts
// after a clean shutdown, or if it was enough for the node to decide on the commit.
func (c *Checker) OnPowerOff(p *Payload, clean bool) {
	var started time.Duration
	if p.Robot.Starts() > 0 {
		started = p.Robot.StartedAt().Sub(c.cfg.Start)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	trial := p.State().Trial
	c.reachIf(trial && !c.harmed[p.Robot.Name], "blamed-for-its-own")
	h := c.historyOf(p)
	if h.served += c.now() - h.begun; !clean && h.served < c.leastTrial(h.trying.Digest) {
		h.served = 0
	}
	if h.outages.add(c.now()-max(h.begun, started), trial, clean); h.outages.excuseBlame() {
		c.harmed[p.Robot.Name] = true
	}
}

// OnCutAtStep records a power cut at a step of an update. The robot may have counted a start that its
// driver has not made yet.
func (c *Checker) OnCutAtStep(p *Payload) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !p.State().Trial { // OnPowerOff counts the others
		c.historyOf(p).outages.early++
	}
}
