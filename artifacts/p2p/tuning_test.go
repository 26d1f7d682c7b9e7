package p2p

import (
	"errors"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// A fakeSocket is the socket of a kernel that has cubic as its default.
type fakeSocket struct {
	link             Link
	congestion       string
	refuse           error
	oldKernel        bool
	cap, userTimeout time.Duration
}

func (s *fakeSocket) AwaitSendable(int) error            { return nil }
func (s *fakeSocket) Stats() (Link, error)               { return s.link, nil }
func (s *fakeSocket) CongestionControl() (string, error) { return s.congestion, nil }

func (s *fakeSocket) SetCongestionControl(name string) error {
	if s.refuse == nil {
		s.congestion = name
	}
	return s.refuse
}

func (s *fakeSocket) SetMaxRetransmitTimeout(d time.Duration) error {
	if s.oldKernel {
		return errors.ErrUnsupported
	}
	s.cap = d
	return nil
}

func (s *fakeSocket) SetUserTimeout(d time.Duration) error {
	s.userTimeout = d
	return nil
}

func TestSelectCongestionControl(t *testing.T) {
	for _, c := range []struct {
		want, got      string
		refuse, reason error
	}{
		{want: "", got: "bbr"},
		{want: "auto", got: "bbr"},
		{want: "system", got: "cubic"},
		{want: "reno", got: "reno"},
		{want: "auto", got: "cubic", refuse: ErrCongestionDenied, reason: ErrCongestionDenied},
		{want: "auto", got: "cubic", refuse: ErrCongestionMissing, reason: ErrCongestionMissing},
		{want: "cubic", got: "cubic", refuse: ErrCongestionDenied},
	} {
		got, ok := selectCongestionControl(&fakeSocket{congestion: "cubic", refuse: c.refuse}, c.want)
		require.True(t, ok)
		require.Equal(t, c.got, got.Name, c.want)
		require.ErrorIs(t, got.Err, c.reason, c.want)
	}
}

func TestBackoffCapFollowsTheRoundTrip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &fakeSocket{link: Link{RTT: 60 * time.Millisecond}}
		tuner := &tuner{socket: s, floor: time.Second}
		tuner.setMultiplexed()
		tuner.beforeWrite()
		require.Equal(t, time.Second, s.cap)
		s.link.RTT = 2 * time.Second
		time.Sleep(retuneInterval)
		tuner.beforeWrite()
		require.Equal(t, 6*time.Second, s.cap)
		require.Zero(t, s.userTimeout)
	})
}

func TestOlderKernelsTimeOutMultiplexedConnectionsOnly(t *testing.T) {
	s := &fakeSocket{oldKernel: true}
	tuner := &tuner{socket: s, floor: time.Second}
	tuner.beforeWrite()
	require.Zero(t, s.userTimeout)
	tuner.setMultiplexed()
	tuner.beforeWrite()
	require.Equal(t, 4*time.Second, s.userTimeout)
}

func TestRealSocketsAreTunedAndMeasured(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux selects congestion control per socket")
	}
	b := newAddressBook()
	a := b.start(t, 1, func(c *Config) { c.CongestionControl = "reno" }) // always permitted
	z := b.start(t, 2, func(c *Config) { c.CongestionControl = "no-such-thing" })
	_, known := a.Link(z.Key())
	require.False(t, known)
	require.NoError(t, roundTrip(soon(t), a, z.Key(), 100_000))
	require.Equal(t, CongestionControl{Name: "reno"}, a.CongestionControl())
	require.ErrorIs(t, z.CongestionControl().Err, ErrCongestionMissing)
	require.NotEmpty(t, z.CongestionControl().Name)

	a.Disconnect(z.Key())
	link, known := a.Link(z.Key())
	require.True(t, known, "measurements outlive the connection")
	require.Positive(t, link.RTT)
	require.Positive(t, link.Packets)
}
