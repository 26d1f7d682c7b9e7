package report

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/netsim/fabric"
	"github.com/starling-swarm/starling/netsim/internal/format"
)

const (
	// SampleInterval is how often, in virtual time, the simulator should update a Timeline.
	//
	// Deprecated: Only Starling itself needs this. It keeps working, but other programs should not use it.
	SampleInterval = 5 * time.Second
	// placeEvery is the number of samples between two that include positions.
	placeEvery = 10
	// maxSamples bounds the samples of a run of any length. At the bound, every second sample is
	// dropped and the sampling interval doubles.
	maxSamples = 400
)

// A Timeline records the time series of a run. It is not safe for concurrent use.
//
// Deprecated: Only Starling itself needs this. It keeps working, but other programs should not use it.
type Timeline struct {
	duration   time.Duration // of the scenario
	samples    []Sample
	nextSample time.Duration // when the next sample is due
	sampleGap  time.Duration
	leaders    []Leadership
	voters     []Electorate
	steps      map[uint64][]Step   // by rollout ID
	canaries   map[uint64][]string // by rollout ID, in the order in which their batches opened
	air        airtime
	last       stretch
}

// NewTimeline returns an empty Timeline for a scenario of the given duration.
//
// Deprecated: Only Starling itself needs this. It keeps working, but other programs should not use it.
func NewTimeline(duration time.Duration) *Timeline {
	return &Timeline{duration: duration, sampleGap: SampleInterval, steps: map[uint64][]Step{}, canaries: map[uint64][]string{}, air: newAirtime()}
}

// RecordLeader records the current leader. An empty name means that there is no single leader.
func (t *Timeline) RecordLeader(now time.Duration, leader string) {
	if n := len(t.leaders); n == 0 && leader != "" || n > 0 && t.leaders[n-1].Leader != leader {
		t.leaders = append(t.leaders, Leadership{now.Seconds(), leader})
	}
}

// RecordVoters records a change of the voters.
func (t *Timeline) RecordVoters(now time.Duration, voters []string) {
	t.voters = append(t.voters, Electorate{now.Seconds(), append([]string{}, voters...)})
}

// RecordRollout records the state of a rollout if it has changed. The argument open lists the
// robots in the open batch.
func (t *Timeline) RecordRollout(now time.Duration, r *order.Rollout, open []string) {
	s := Step{At: now.Seconds(), Status: r.Status.String(), Stage: format.Stage(r), Open: open, Reason: r.Reason}
	list := t.steps[r.ID]
	if n := len(list); n > 0 && list[n-1].Status == s.Status && list[n-1].Stage == s.Stage && list[n-1].Reason == s.Reason && slices.Equal(list[n-1].Open, s.Open) {
		return
	}
	t.steps[r.ID] = append(list, s)
	for _, name := range open {
		if r.Stage == order.Canary && !slices.Contains(t.canaries[r.ID], name) {
			t.canaries[r.ID] = append(t.canaries[r.ID], name)
		}
	}
}

// Rollout returns copies of the recorded steps and canaries of a rollout.
func (t *Timeline) Rollout(id uint64) (steps []Step, canaries []string) {
	return append([]Step{}, t.steps[id]...), append([]string{}, t.canaries[id]...)
}

// RecordTraffic records the airtime used so far. Near the end of a long run it also saves the
// counters of all machines once, as the baseline for Report.Rest.
func (t *Timeline) RecordTraffic(now time.Duration, traffic fabric.Traffic, machines []Machine) {
	t.air.update(now, traffic.Cells)
	if t.last.at == 0 && t.duration > 2*lastStretch && now >= t.duration-lastStretch {
		t.last = stretch{at: now, sent: machines, streams: map[string]int{}}
		for _, h := range traffic.Hosts {
			t.last.streams[h.Name] = h.Streams
		}
	}
}

// RecordSample stores a new sample if one is due. It obtains the sample from the given function,
// whose argument specifies whether to include positions.
func (t *Timeline) RecordSample(now time.Duration, take func(places bool) Sample) {
	if now < t.nextSample {
		return
	}
	s := take(len(t.samples)%placeEvery == 0)
	s.Busiest, t.air.now = t.air.now, 0
	t.samples = append(t.samples, s)
	if len(t.samples) > maxSamples {
		t.samples, t.sampleGap = everySecond(t.samples), 2*t.sampleGap
	}
	t.nextSample = now + t.sampleGap
}

// A Sample is a snapshot of the swarm. Its slices are indexed like Report.Machines, and are shorter
// if some machines did not exist yet.
type Sample struct {
	At      float64           `json:"at"`
	Out     int               `json:"out_of_service"`
	Islands int               `json:"islands"`        // number of connected groups
	Largest int               `json:"largest_island"` // highest number of running nodes in one group
	Seen    map[string]int    `json:"seen,omitempty"` // number of alive members, by the voter that counted them
	Bytes   map[string]uint64 `json:"bytes"`          // total so far, by traffic class
	Busiest float64           `json:"busiest_cell"`   // highest utilization of any cell since the previous sample
	Places  [][2]float64      `json:"places,omitempty"`
	Island  []int             `json:"island,omitempty"` // the group number of each machine
}

// everySecond returns the samples with even indexes.
func everySecond(all []Sample) (kept []Sample) {
	for i := 0; i < len(all); i += 2 {
		kept = append(kept, all[i])
	}
	return kept
}
