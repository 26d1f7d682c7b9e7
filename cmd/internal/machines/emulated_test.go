//go:build linux

package machines

import (
	"fmt"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/linkemu"
)

// TestEmulatedSwitch checks the delay, the cubic default, and that the faults of a bridge also work
// on an emulated switch.
func TestEmulatedSwitch(t *testing.T) {
	l := New(t)
	t.Parallel()
	yard := l.EmulatedSwitch(1)
	a, b := l.Plain("a").Plug(yard, "10.77.0.1/24", "fd77::1/64"), l.Plain("b").Plug(yard, "10.77.0.2/24", "fd77::2/64")
	l.Boot(a, b)
	for _, peer := range []string{"10.77.0.2", "fd77::2"} {
		require.Contains(t, a.Run("ip route get "+peer), "congctl cubic")
	}
	ping := func() error { _, err := a.Try("ping -c 1 -W 1 10.77.0.2"); return err }

	yard.Impair(linkemu.Link{Delay: 30 * time.Millisecond})
	match := regexp.MustCompile(`time=(\d+)`).FindStringSubmatch(a.Run("ping -c 1 -W 10 10.77.0.2"))
	require.NotNil(t, match)
	millis, err := strconv.Atoi(match[1])
	require.NoError(t, err)
	require.GreaterOrEqual(t, millis, 60)

	for _, fault := range []struct {
		name       string
		begin, end func()
	}{
		{"a partition", func() { yard.Partition(b) }, func() { yard.Partition() }},
		{"isolation", func() { yard.Isolate(a, b) }, func() { yard.Isolate() }},
		{"total loss", func() { yard.Loss(100) }, func() { yard.Loss(0) }},
		{"a pulled cable", func() { b.Cable(false) }, func() { b.Cable(true) }},
		{"a power cut", b.Cut, func() { l.Boot(b) }},
	} {
		fault.begin()
		require.Error(t, ping(), fault.name)
		fault.end()
		l.Until(time.Minute, "b responds after "+fault.name, ping)
	}
}

// TestBadLink rolls a release out over one shared channel with delay, burst loss and fades.
func TestBadLink(t *testing.T) {
	l := New(t)
	if testing.Short() {
		t.Skip("only without -short")
	}
	t.Parallel()
	s := newSwarmOn(l.EmulatedSwitch(1), 4, "10.77.0.%d/24")
	s.Boot(s.all()...)
	s.found()
	s.wholeAgain("at first")
	s.yard.Impair(linkemu.Link{
		Delay: 30 * time.Millisecond, Jitter: 10 * time.Millisecond, Loss: 0.05, Burst: 3,
		FadeEvery: 30 * time.Second, FadeFor: 3 * time.Second, ChannelRate: 20e6,
	})
	s.laptop.Run(fmt.Sprintf("mkdir -p build && head -c %d /dev/urandom >build/data", 4<<20))
	began := time.Now()
	s.ship("1.1", atOnce)
	s.arrives("1.1")
	t.Logf("all robots run 1.1 after %s", time.Since(began).Round(time.Second))
	st, err := status(s.laptop)
	require.NoError(t, err)
	require.Empty(t, st.Quarantine, "the link must not make a release look unhealthy")
}
