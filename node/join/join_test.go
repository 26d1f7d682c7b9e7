package join

import (
	"crypto/ed25519"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

func key(b byte) envelope.Key {
	seed := make([]byte, ed25519.SeedSize)
	seed[0] = b
	return envelope.KeyOf(ed25519.NewKeyFromSeed(seed))
}

func invite(t testing.TB, uses int, expires time.Time) *Invite {
	i, err := New(Invite{
		Swarm: "orchard-3", Root: manifest.Sum([]byte("root")), Operator: key(1), Addrs: []string{"10.0.0.1:7947"},
		Labels: map[string]string{"model": "mk1"}, Expires: expires, Uses: uses,
	})
	require.NoError(t, err)
	return i
}

func ask(t testing.TB, i *Invite, robot envelope.Key) *Request {
	r, err := i.Request(robot, "r07", "linux/arm64", 1)
	require.NoError(t, err)
	back, err := DecodeRequest(r.Encode())
	require.NoError(t, err)
	return back
}

func TestInviteFileRoundTrip(t *testing.T) {
	i := invite(t, 3, time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC))
	back, err := Parse(i.Encode())
	require.NoError(t, err)
	require.Equal(t, i, back)
	_, err = Parse([]byte(`{"format": 9}`))
	require.ErrorContains(t, err, "update Starling")
	_, err = Parse([]byte(`{"format": 1, "id": "x", "surprise": 1}`))
	require.ErrorIs(t, err, ErrInvite)
}

func TestBookCountsUses(t *testing.T) {
	now := time.Now()
	dir := t.TempDir()
	b, err := OpenBook(dir)
	require.NoError(t, err)
	i := invite(t, 2, now.Add(time.Hour))
	require.NoError(t, b.Add(i))

	use := func(r *Request, robot envelope.Key, at time.Time) Refusal {
		_, why, err := b.Use(r, robot, at)
		require.NoError(t, err)
		return why
	}
	require.Equal(t, None, use(ask(t, i, key(10)), key(10), now))
	require.Equal(t, None, use(ask(t, i, key(10)), key(10), now), "asking again is not a second use")
	require.Equal(t, ExpiredAt, use(ask(t, i, key(11)), key(11), now.Add(2*time.Hour)))
	require.Equal(t, Unknown, use(ask(t, i, key(11)), key(12), now), "a proof for another robot's key")

	b, err = OpenBook(dir)
	require.NoError(t, err)
	require.Equal(t, None, use(ask(t, i, key(11)), key(11), now), "uses survive a restart of the operator's node")
	require.Equal(t, UsedUp, use(ask(t, i, key(12)), key(12), now))
	require.Equal(t, None, use(ask(t, i, key(10)), key(10), now.Add(2*time.Hour)), "a robot that is in stays in")

	stranger := ask(t, invite(t, 2, now.Add(time.Hour)), key(13))
	require.Equal(t, Unknown, use(stranger, key(13), now))
	stranger.Invite = "../" + i.ID
	require.Equal(t, Unknown, use(stranger, key(13), now))
}

// The ID in a request cannot escape the book's directory, even to reach a valid invite.
func TestInviteIDCannotEscapeTheDirectory(t *testing.T) {
	dir := t.TempDir()
	outer, err := OpenBook(dir)
	require.NoError(t, err)
	inner, err := OpenBook(filepath.Join(dir, "invites"))
	require.NoError(t, err)
	i := invite(t, 1, time.Now().Add(time.Hour))
	require.NoError(t, outer.Add(i))
	r := ask(t, i, key(10))
	r.Invite = "../" + i.ID
	_, why, err := inner.Use(r, key(10), time.Now())
	require.NoError(t, err)
	require.Equal(t, Unknown, why)
}

func TestInviteRefuses(t *testing.T) {
	labels := map[string]string{}
	for n := range member.MaxLabels {
		labels[string(rune('a'+n))] = "x"
	}
	for name, bend := range map[string]func(*Invite){
		"format":         func(i *Invite) { i.Format = 0 },
		"no id":          func(i *Invite) { i.ID = "" },
		"long id":        func(i *Invite) { i.ID = strings.Repeat("x", 33) },
		"no swarm":       func(i *Invite) { i.Swarm = "" },
		"long swarm":     func(i *Invite) { i.Swarm = strings.Repeat("x", member.MaxSwarmBytes+1) },
		"no root":        func(i *Invite) { i.Root = manifest.Digest{} },
		"no operator":    func(i *Invite) { i.Operator = envelope.Key{} },
		"short token":    func(i *Invite) { i.Token = i.Token[1:] },
		"role":           func(i *Invite) { i.Role = member.Base + 1 },
		"addresses":      func(i *Invite) { i.Addrs = make([]string, 17) },
		"many labels":    func(i *Invite) { i.Labels = labels },
		"label name":     func(i *Invite) { i.Labels = map[string]string{"Model": "x"} },
		"empty label":    func(i *Invite) { i.Labels = map[string]string{"model": ""} },
		"long label":     func(i *Invite) { i.Labels = map[string]string{"model": strings.Repeat("x", 65)} },
		"platform label": func(i *Invite) { i.Labels = map[string]string{member.PlatformLabel: "linux/arm64"} },
		"profile":        func(i *Invite) { i.Profile = "LAN!" },
		"no uses":        func(i *Invite) { i.Uses = 0 },
	} {
		i := invite(t, 1, time.Now().Add(time.Hour))
		bend(i)
		_, err := Parse(i.Encode())
		require.ErrorIs(t, err, ErrInvite, name)
	}
	_, err := Parse(append(invite(t, 1, time.Now()).Encode(), make([]byte, MaxInviteBytes)...))
	require.ErrorIs(t, err, ErrInvite)
}

// Every part of a received message has a size limit.
func TestMessagesAreBounded(t *testing.T) {
	i := invite(t, 1, time.Now())
	long := strings.Repeat("x", 33)
	for name, bend := range map[string]func(*Request){
		"invite":   func(r *Request) { r.Invite = long },
		"name":     func(r *Request) { r.Name = long },
		"platform": func(r *Request) { r.Platform = long },
		"proof":    func(r *Request) { r.Proof = r.Proof[1:] },
	} {
		r := ask(t, i, key(10))
		bend(r)
		_, err := DecodeRequest(r.Encode())
		require.ErrorIs(t, err, canonical.ErrMalformed, name)
	}
	for name, r := range map[string]MetaReply{
		"chain":     {Chain: make([]Proof, order.MaxChain+1)},
		"orders":    {Order: make([]Proof, 2)},
		"keys":      {GossipKeys: make([][]byte, 5)},
		"addresses": {Addresses: make([]Address, MaxAddresses+1)},
	} {
		r.Format = MetaFormat
		_, err := DecodeMetaReply(canonical.Encode(r))
		require.ErrorIs(t, err, canonical.ErrMalformed, name)
	}
	_, err := DecodeDocumentRequest(canonical.Encode(DocumentRequest{Format: MetaFormat, Kind: "diary"}))
	require.ErrorIs(t, err, canonical.ErrMalformed)
}

func TestProofCoversEveryField(t *testing.T) {
	i := invite(t, 1, time.Now())
	good := ask(t, i, key(10))
	require.True(t, i.Proves(good, key(10)))
	for name, change := range map[string]func(*Request){
		"name":     func(r *Request) { r.Name = "boss" },
		"platform": func(r *Request) { r.Platform = "linux/amd64" },
		"level":    func(r *Request) { r.Level++ },
		"nonce":    func(r *Request) { r.Nonce[0]++ },
		"proof":    func(r *Request) { r.Proof[0]++ },
	} {
		r := ask(t, i, key(10))
		change(r)
		require.False(t, i.Proves(r, key(10)), name)
	}
}

func FuzzParse(f *testing.F) {
	i := invite(f, 1, time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC))
	line, err := i.Text()
	require.NoError(f, err)
	f.Add([]byte(line))
	f.Add(i.Encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		i, err := Parse(data)
		if err != nil {
			return
		}
		again, err := Parse(i.Encode())
		require.NoError(t, err)
		require.Equal(t, i.Encode(), again.Encode())
	})
}

func FuzzDecode(f *testing.F) {
	f.Add(ask(f, invite(f, 1, time.Unix(2e9, 0).UTC()), key(3)).Encode())
	f.Add((&Reply{Format: 1, Index: 3, ID: "r03"}).Encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		if r, err := DecodeRequest(data); err == nil {
			require.Equal(t, data, r.Encode())
		}
		if r, err := DecodeReply(data); err == nil {
			require.Equal(t, data, r.Encode())
		}
	})
}

// A book is bounded. It removes the invites that expired first and keeps the valid ones.
func TestABookForgetsOldInvites(t *testing.T) {
	slowtest.Skip(t)
	now := time.Now()
	dir := t.TempDir()
	b, err := OpenBook(dir)
	require.NoError(t, err)
	open := invite(t, 1, now.Add(time.Hour))
	require.NoError(t, b.Add(open))
	require.NoError(t, os.WriteFile(b.file("torn"), []byte("{"), 0o600))
	var past []*Invite
	for i := range keptInvites + 10 {
		past = append(past, invite(t, 1, now.Add(time.Duration(i-1000)*time.Hour)))
		require.NoError(t, b.Add(past[i]))
	}
	files, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, files, keptInvites)
	require.NoFileExists(t, b.file("torn"))
	require.NoFileExists(t, b.file(past[0].ID))
	require.FileExists(t, b.file(past[len(past)-1].ID))
	_, why, err := b.Use(ask(t, open, key(10)), key(10), now)
	require.NoError(t, err)
	require.Equal(t, None, why)

	for range keptInvites {
		require.NoError(t, b.Add(invite(t, 1, now.Add(time.Hour))))
	}
	_, why, err = b.Use(ask(t, open, key(10)), key(10), now)
	require.NoError(t, err)
	require.Equal(t, None, why, "however many there are")
}

// A robot that was revoked before a re-bootstrap must not return with its old invite.
func TestBookRecognizesUsesOfEarlierGenerations(t *testing.T) {
	b, err := OpenBook(t.TempDir())
	require.NoError(t, err)
	i := invite(t, 3, time.Now().Add(time.Hour))
	require.NoError(t, b.Add(i))
	usedEarlier := func(generation uint32, robot envelope.Key) bool {
		e, why, err := b.UseIn(generation, ask(t, i, robot), robot, time.Now())
		require.NoError(t, err)
		require.Equal(t, None, why)
		require.False(t, e.UsedEarlier(key(99)))
		return e.UsedEarlier(robot)
	}
	require.False(t, usedEarlier(0, key(10)))
	require.False(t, usedEarlier(0, key(10)))
	require.False(t, usedEarlier(1, key(10)), "the first bootstrap")
	require.True(t, usedEarlier(2, key(10)))
	require.False(t, usedEarlier(2, key(11)))
	require.False(t, usedEarlier(2, key(11)))
	require.False(t, usedEarlier(0, key(11)), "the generation is unknown")
	require.True(t, usedEarlier(2, key(10)))
}

func TestBookAdmitsNoRobotThatItCannotCheckOrRecord(t *testing.T) {
	for name, damage := range map[string]func(*Invite){
		"no token":         func(i *Invite) { i.Token = nil },
		"cannot be stored": func(i *Invite) { i.ID = "missing/directory" },
	} {
		b, err := OpenBook(t.TempDir())
		require.NoError(t, err)
		i := invite(t, 1, time.Now().Add(time.Hour))
		r := ask(t, i, key(10))
		damage(i)
		r.Proof = i.proof(r, key(10))
		data, err := json.Marshal(Entry{Invite: *i})
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(b.file(r.Invite), data, 0o600))
		_, why, err := b.Use(r, key(10), time.Now())
		require.Error(t, err, name)
		require.Equal(t, Unknown, why, name)
	}
}

func TestBookRemembersTheNameThatAReplacementRequested(t *testing.T) {
	b, err := OpenBook(t.TempDir())
	require.NoError(t, err)
	i := invite(t, 1, time.Now().Add(time.Hour))
	_, err = b.AddReplacing(i, "r01", time.Now())
	require.NoError(t, err)
	_, _, err = b.Use(ask(t, i, key(10)), key(10), time.Now())
	require.NoError(t, err)
	overruled := func(robot envelope.Key, name string) bool {
		is, err := b.Overruled(robot, name)
		require.NoError(t, err)
		return is
	}
	require.True(t, overruled(key(10), "r07"))
	require.False(t, overruled(key(10), "r08"))
	require.False(t, overruled(key(11), "r07"))
}
