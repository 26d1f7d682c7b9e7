package control

import (
	"crypto/ed25519"
	"encoding/hex"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

var (
	key    = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	public = envelope.KeyOf(key)
)

func TestFormat1(t *testing.T) {
	e, err := (&Command{Action: Stop, Component: "app", Ticket: "T", Created: 7}).Seal("orchard")
	require.NoError(t, err)
	require.Equal(t, "a5006473746f70015820"+strings.Repeat("00", 32)+"02636170700361540407", hex.EncodeToString(e.Body))
	e = Receipt{Command: []byte{9}, Outcome: Done, Text: "a", Next: "b"}.Seal("orchard")
	require.Equal(t, "a40041090164646f6e65026161036162", hex.EncodeToString(e.Body))
}

func TestOnlyLockCommandsHaveFormat2(t *testing.T) {
	e, err := (&Command{Action: Permit, Component: "app", Ticket: "T", Created: 7, Seconds: 9, Reason: "x"}).Seal("orchard")
	require.NoError(t, err)
	require.Equal(t, "a700667065726d6974015820"+strings.Repeat("00", 32)+"026361707003615404070509066178", hex.EncodeToString(e.Body))
	require.EqualValues(t, 2, e.Format)
	e.Format = 1
	_, _, err = OpenCommand(e.Sign(key).Encode(), "orchard", envelope.Only(public))
	require.ErrorContains(t, err, "cannot have format 1")

	e, err = (&Command{Action: Stop, Component: "app"}).Seal("orchard")
	require.NoError(t, err)
	require.EqualValues(t, 1, e.Format)
}

func TestRollbackHasAFormatThatOlderBuildsRefuse(t *testing.T) {
	e, err := (&Command{Action: Rollback, Component: "app", Reason: "x"}).Seal("orchard")
	require.NoError(t, err)
	require.Error(t, e.Open(lockFormat, new(Command)))
	_, _, err = OpenCommand(e.Sign(key).Encode(), "orchard", envelope.Only(public))
	require.NoError(t, err)
}

func TestARollbackWithATargetHasAFormatOfItsOwn(t *testing.T) {
	c := Command{Action: Rollback, Component: strings.Repeat("a", 32), Ticket: strings.Repeat("T", maxTicket), Reason: strings.Repeat("x", MaxReasonBytes), To: strings.Repeat("1", 32)}
	e, err := c.Seal("orchard")
	require.NoError(t, err)
	require.Error(t, e.Open(rollbackFormat, new(Command)))
	opened, _, err := OpenCommand(e.Sign(key).Encode(), "orchard", envelope.Only(public))
	require.NoError(t, err)
	require.Equal(t, c, *opened)
}

func TestInvalidCommandsAreNotSealed(t *testing.T) {
	permit := func(seconds uint32, reason string) Command {
		return Command{Action: Permit, Component: strings.Repeat("a", 32), Ticket: strings.Repeat("T", maxTicket), Seconds: seconds, Reason: reason}
	}
	_, err := new(permit(86400, strings.Repeat("x", MaxReasonBytes))).Seal("orchard")
	require.NoError(t, err)
	for _, c := range []Command{
		{Action: "reboot", Component: "app"}, {Action: Stop}, {Action: Stop, Component: "app", Ticket: strings.Repeat("T", 256)},
		{Action: Stop, Component: "app", Reason: "x"}, {Action: Release, Component: "app", Seconds: 1},
		{Action: Rollback, Component: "app", Reason: "a\nb"}, {Action: Rollback, Component: "app", Seconds: 1},
		{Action: Rollback, Component: "app", To: "a b"}, {Action: Stop, Component: "app", To: "1.0"},
		permit(0, "x"), permit(86401, "x"), permit(1, " "), permit(1, "a\nb"), permit(1, "\x1b[2J"), permit(1, strings.Repeat("x", MaxReasonBytes+1)),
	} {
		_, err := c.Seal("orchard")
		require.Error(t, err)
	}
}

func TestTheLargestReceiptFits(t *testing.T) {
	long := strings.Repeat("\x1b", 4<<10)
	e := Receipt{Command: make([]byte, envelope.MaxBytes(envelope.Command)), Outcome: Refused, Text: long, Next: long}.Seal("orchard")
	r, err := OpenReceipt(e.Sign(key).Encode(), "orchard", public)
	require.NoError(t, err)
	require.NotContains(t, r.Text+r.Next, "\x1b")
}

// The fuzzer supplies bodies, because it cannot produce signatures.
func FuzzOpen(f *testing.F) {
	e, err := (&Command{Action: Restart, Component: "app", Created: math.MaxInt64}).Seal("orchard")
	require.NoError(f, err)
	f.Add(e.Body)
	f.Add(Receipt{Outcome: Done}.Seal("orchard").Body)
	f.Fuzz(func(t *testing.T, body []byte) {
		sign := func(k envelope.Kind) []byte {
			return (&envelope.Envelope{Envelope: envelope.Format, Kind: k, Format: format, Scope: envelope.SwarmScope("orchard"), Body: body}).Sign(key).Encode()
		}
		if c, _, err := OpenCommand(sign(envelope.Command), "orchard", envelope.Only(public)); err == nil {
			again, err := c.Seal("orchard")
			require.NoError(t, err)
			require.Equal(t, body, again.Body)
		}
		if r, err := OpenReceipt(sign(envelope.Receipt), "orchard", public); err == nil {
			require.LessOrEqual(t, len(r.Text), maxText)
		}
	})
}
