package linkemu

import (
	"encoding/binary"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const ms = time.Millisecond

type arrival struct {
	at           time.Duration
	to, sequence int
}

// A recorder drives a model from event to event, as Switch does, and records the arrivals.
type recorder struct {
	*Model
	now      time.Duration
	arrivals []arrival
}

func newRecorder(t *testing.T, seed uint64, ports int, l Link) *recorder {
	require.NoError(t, l.Validate())
	r := &recorder{Model: NewModel(seed)}
	r.Grow(0, ports)
	r.SetLink(0, l)
	return r
}

// send sends a frame of 1000 bytes.
func (r *recorder) send(from, to, sequence int) {
	data := make([]byte, 1000)
	binary.BigEndian.PutUint32(data, uint32(sequence))
	r.Send(r.now, from, to, data)
}

func (r *recorder) wait(d time.Duration) {
	for end := r.now + d; ; {
		next := r.Deliver(r.now, func(to int, data []byte) {
			r.arrivals = append(r.arrivals, arrival{r.now, to, int(binary.BigEndian.Uint32(data))})
		})
		if next > end {
			r.now = end
			return
		}
		r.now = next
	}
}

// stream sends n frames at an interval and returns the lengths of the runs of lost frames.
func (r *recorder) stream(from, to, n int, interval time.Duration) (gaps []int) {
	r.arrivals = nil
	for i := range n {
		r.send(from, to, i)
		r.wait(interval)
	}
	r.wait(time.Second)
	expected := 0
	for _, a := range append(slices.Clone(r.arrivals), arrival{sequence: n}) {
		if a.sequence > expected {
			gaps = append(gaps, a.sequence-expected)
		}
		expected = a.sequence + 1
	}
	return gaps
}

func sum(values []int) (total float64) {
	for _, v := range values {
		total += float64(v)
	}
	return total
}

func TestDelayAndAddressing(t *testing.T) {
	r := newRecorder(t, 1, 3, Link{Delay: 30 * ms})
	r.send(0, 2, 1)
	r.wait(ms)
	r.send(1, Broadcast, 2)
	r.wait(time.Second)
	require.Equal(t, []arrival{{30 * ms, 2, 1}, {31 * ms, 0, 2}, {31 * ms, 2, 2}}, r.arrivals)
	require.Equal(t, Never, r.Deliver(r.now, nil))
}

func TestJitterKeepsOrder(t *testing.T) {
	r := newRecorder(t, 1, 2, Link{Delay: 30 * ms, Jitter: 10 * ms})
	require.Empty(t, r.stream(0, 1, 1000, 3*ms))
	var delays []time.Duration
	for i, a := range r.arrivals {
		require.Equal(t, i, a.sequence)
		delays = append(delays, a.at-time.Duration(i)*3*ms)
	}
	require.InDelta(t, 30*ms+ms/2, slices.Min(delays), float64(ms/2))
	require.InDelta(t, 40*ms-ms/2, slices.Max(delays), float64(ms/2))
}

func TestLoss(t *testing.T) {
	const frames = 50_000
	for _, c := range []struct {
		link    Link
		meanRun float64
	}{
		{Link{Loss: 0.2}, 1 / (1 - 0.2)},
		{Link{Loss: 0.1, Burst: 3}, 3},
		{Link{Loss: 0.5, Burst: 10}, 10},
		{Link{Loss: 1}, frames},
	} {
		gaps := newRecorder(t, 1, 2, c.link).stream(0, 1, frames, ms)
		require.InEpsilon(t, c.link.Loss, sum(gaps)/frames, 0.07, "%+v", c.link)
		require.InEpsilon(t, c.meanRun, sum(gaps)/float64(len(gaps)), 0.07, "%+v", c.link)
	}
}

func TestReceiversLoseIndependently(t *testing.T) {
	r := newRecorder(t, 1, 3, Link{Loss: 0.5})
	r.stream(0, Broadcast, 4000, ms)
	copies := make([]int, 4000)
	for _, a := range r.arrivals {
		copies[a.sequence]++
	}
	require.InDelta(t, 2000, len(slices.DeleteFunc(copies, func(n int) bool { return n != 1 })), 150)
}

func TestFades(t *testing.T) {
	link := Link{FadeEvery: 20 * time.Second, FadeFor: 5 * time.Second}
	const frames = 50_000
	down := newRecorder(t, 1, 2, link).stream(0, 1, frames, time.Second/2)
	require.InEpsilon(t, 0.25, sum(down)/frames, 0.07, "only port 1 fades")
	require.Equal(t, 10, slices.Min(down[:len(down)-1]), "a fade lasts 5 s")
	up := newRecorder(t, 1, 2, link).stream(1, 0, frames, time.Second/2)
	require.Equal(t, down, up, "a fade cuts both directions")
}

func TestSeed(t *testing.T) {
	run := func(seed uint64) []arrival {
		r := newRecorder(t, seed, 2, Link{Jitter: ms, Loss: 0.1, Burst: 3, FadeEvery: 200 * ms, FadeFor: 50 * ms})
		r.stream(0, 1, 1000, ms)
		return r.arrivals
	}
	require.Equal(t, run(1), run(1))
	require.NotEqual(t, run(1), run(2))
}

func TestSharedChannel(t *testing.T) {
	r := newRecorder(t, 1, 3, Link{Delay: 5 * ms, ChannelRate: 8e6}) // a frame takes 1 ms
	for i := range 500 {
		r.send(0, 1, i)
	}
	r.send(2, Broadcast, 1000)
	r.wait(time.Second)
	require.Equal(t, []arrival{{6 * ms, 1, 0}, {7 * ms, 0, 1000}, {7 * ms, 1, 1000}, {8 * ms, 1, 1}}, r.arrivals[:4],
		"a second sender does not wait behind the first one's queue, and a broadcast is sent once")
	require.Equal(t, arrival{107 * ms, 1, 100}, r.arrivals[len(r.arrivals)-1], "the queue holds 100 ms")
}

func TestSetLink(t *testing.T) {
	r := newRecorder(t, 1, 2, Link{ChannelRate: 8e6})
	for i := range 10 {
		r.send(0, 1, i)
	}
	r.SetLink(r.now, Link{})
	r.send(0, 1, 10)
	r.wait(time.Second)
	require.Len(t, r.arrivals, 11, "queued frames survive the end of the shared channel")
	require.Equal(t, 10, r.arrivals[10].sequence)

	r.SetLink(r.now, Link{Loss: 0.9, Burst: 1000})
	require.NotEmpty(t, r.stream(0, 1, 1000, ms))
	r.SetLink(r.now, Link{Burst: 1000})
	require.Empty(t, r.stream(0, 1, 1000, ms), "a burst ends with the loss")
}

func TestFilter(t *testing.T) {
	r := newRecorder(t, 1, 3, Link{})
	r.Filter = func(from, to int, _ []byte) bool { return from != 0 || to != 1 }
	r.send(0, Broadcast, 1)
	r.wait(ms)
	require.Equal(t, []arrival{{0, 2, 1}}, r.arrivals)
}

func TestValidate(t *testing.T) {
	for _, l := range []Link{
		{Delay: -1}, {Jitter: -1}, {ChannelRate: -1}, {Burst: -1}, {Loss: -0.1}, {Loss: 1.1}, {Loss: math.NaN()},
		{Loss: 0.9, Burst: 2}, {FadeEvery: time.Second}, {FadeFor: time.Second}, {FadeEvery: time.Second, FadeFor: time.Second},
	} {
		require.Error(t, l.Validate(), "%+v", l)
	}
}
