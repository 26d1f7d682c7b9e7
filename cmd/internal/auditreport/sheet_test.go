package auditreport

import (
	"context"
	"crypto/ed25519"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/audit"
	"github.com/starling-swarm/starling/node/update"
)

var noon = time.Date(2026, 6, 3, 12, 0, 0, 0, time.Local)

func minute(n int) time.Time { return noon.Add(time.Duration(n) * time.Minute) }

func keyOf(name string) ed25519.PrivateKey {
	seed := manifest.Sum([]byte(name))
	return ed25519.NewKeyFromSeed(seed[:])
}

func public(name string) []envelope.Key { return []envelope.Key{envelope.KeyOf(keyOf(name))} }

// An orchard is a test swarm with the robot r07 and the base nodes a, b and c.
type orchard struct {
	t      *testing.T
	trust  *trust.Bundle
	roster member.Roster
	signer string
}

func newOrchard(t *testing.T) *orchard {
	o := &orchard{t: t, roster: member.Roster{Format: 1, Swarm: "orchard", Epoch: 1}, signer: "operator"}
	var err error
	o.trust, err = trust.Init(public("owner"), 1, public(o.signer), o.signers(), noon)
	require.NoError(t, err)
	o.join("r07", "r07", member.Robot)
	for _, name := range []string{"a", "b", "c"} {
		o.join(name, name, member.Base)
	}
	return o
}

func (o *orchard) signers() trust.Signers {
	return trust.Signers{Owner: []ed25519.PrivateKey{keyOf("owner")}, Operator: []ed25519.PrivateKey{keyOf(o.signer)}}
}

func (o *orchard) join(name, key string, role member.Role) {
	o.roster.Members = append(o.roster.Members, member.Member{Index: member.Index(len(o.roster.Members)), ID: member.ID(name), Key: public(key)[0], Role: role, JoinedAt: 1})
}

func (o *orchard) sealedRoster() []byte {
	return envelope.New(envelope.Roster, 1, envelope.SwarmScope("orchard"), &o.roster).Sign(keyOf(o.signer)).Encode()
}

// start returns the records of a recorder that starts at noon and is in contact with r07.
func (o *orchard) start() []audit.Record {
	return []audit.Record{
		{Kind: audit.Started, Time: noon}, {Kind: audit.Trust, Time: noon, Data: o.trust.Encode()}, {Kind: audit.Roster, Time: noon, Data: o.sealedRoster()},
		runs(0, "old", "r07"), contact(0, audit.Contact{}),
	}
}

func runs(at int, release, signer string) audit.Record {
	h := member.Health{Format: 1, Sequence: uint64(1 + at), Component: "app", Running: manifest.Sum([]byte(release)), Reason: "\x1b[2J"}
	return audit.Record{Kind: audit.Switch, Time: minute(at), Name: "0/app", Data: h.Seal("orchard").Sign(keyOf(signer)).Encode()}
}

func contact(at int, c audit.Contact) audit.Record {
	return audit.Record{Kind: audit.Presence, Time: minute(at), Name: "0", Data: canonical.Encode(c)}
}

func beat(at int) audit.Record { return audit.Record{Kind: audit.Beat, Time: minute(at)} }

func (o *orchard) segment(by string, opened int, opening audit.Opening, all ...audit.Record) Segment {
	opening.Format, opening.Root, opening.Number = audit.Format, manifest.Sum(o.trust.Roots[0]), max(1, opening.Number)
	data, last := audit.Append(nil, manifest.Digest{}, audit.Record{Kind: audit.Opened, Time: minute(opened), Data: canonical.Encode(opening)})
	for _, r := range all {
		data, last = audit.Append(data, last, r)
	}
	return signPart(by, opening.Number, data)
}

func signPart(by string, number uint64, data []byte) Segment {
	h := audit.Head{Segment: number, Bytes: uint64(len(data)), Sum: manifest.Sum(data)}
	return Segment{h, audit.Recorded.Sign(keyOf(by), h.Digest()), data}
}

func (o *orchard) part(by string, more ...audit.Record) Segment {
	return o.segment(by, 0, audit.Opening{}, append(o.start(), more...)...)
}

func (o *orchard) file(at int, parts ...Segment) *File {
	return &File{Swarm: "orchard", Robot: "r07", At: minute(at).UnixMilli(), Trust: o.trust.Encode(), Roster: o.sealedRoster(), Segments: parts}
}

func (o *orchard) sheet(at int, parts ...Segment) (s *Sheet, notes string) {
	s, err := o.file(at, parts...).Sheet()
	require.NoError(o.t, err)
	require.NotContains(o.t, s.Text(), "\x1b")
	return s, strings.Join(s.Notes, "\n")
}

func ran(t *testing.T, release string, s *Sheet) {
	t.Helper()
	require.Equal(t, manifest.Sum([]byte(release)), s.Components[0].Release)
}

func TestSheetMarksUncertainPeriods(t *testing.T) {
	o := newOrchard(t)
	p := o.part("a", runs(10, "new", "r07"), contact(24, audit.Contact{Silent: true, Last: minute(20).UnixMilli()}), contact(30, audit.Contact{}),
		audit.Record{Kind: audit.Started, Time: minute(50)}, runs(51, "newer", "r07"), contact(51, audit.Contact{}), beat(60))
	for at, want := range map[int]struct {
		release        string
		inTouch, exact bool
	}{9: {"old", true, false}, 10: {"new", true, true}, 22: {"new", false, true}, 26: {"new", false, true}, 40: {"new", false, true}, 55: {"newer", true, false}, 61: {"newer", false, false}} {
		s, notes := o.sheet(at, p)
		ran(t, want.release, s)
		require.Equal(t, want.inTouch, s.InContact, "minute %d", at)
		require.Equal(t, want.exact, s.Components[0].SinceExact, "minute %d", at)
		require.Equal(t, !want.inTouch, strings.Contains(notes, "NOT CERTAIN"), "minute %d", at)
	}
	_, err := o.file(-1, p).Sheet()
	require.ErrorIs(t, err, ErrNotCovered)
}

func TestSwitchInProgressIsMarkedUncertain(t *testing.T) {
	o := newOrchard(t)
	h := member.Health{Format: 1, Sequence: 2, Component: "app", Phase: member.Trial, Running: manifest.Sum([]byte("old")), Release: manifest.Sum([]byte("new"))}
	s, notes := o.sheet(11, o.part("a", audit.Record{Kind: audit.Report, Time: minute(10), Name: "0/app", Data: h.Seal("orchard").Sign(keyOf("r07")).Encode()}, beat(30)))
	require.Contains(t, s.Components[0].LastReport.Text, "is switching from")
	require.Contains(t, notes, "NOT CERTAIN: r07 was switching app")
}

func TestOneRecorderCannotOutweighTwo(t *testing.T) {
	o := newOrchard(t)
	honest := []audit.Record{runs(10, "new", "r07"), beat(30)}
	s, notes := o.sheet(20, o.part("a", beat(30)), o.part("b", honest...), o.part("c", honest...))
	ran(t, "new", s)
	require.Contains(t, notes, "RECORDERS DISAGREE: according to a,")

	s, notes = o.sheet(20, o.part("a", runs(10, "forged", "a"), beat(30)))
	ran(t, "old", s)
	require.Contains(t, notes, "a report attributed to r07 has no valid signature")

	_, err := o.file(20, o.part("stranger", beat(30))).Sheet()
	require.ErrorIs(t, err, ErrDamaged)
}

func TestDamagedSegmentsAreReported(t *testing.T) {
	o := newOrchard(t)
	p := o.part("a", beat(5), runs(10, "new", "r07"), beat(30))
	p.Data[len(p.Data)-100] ^= 1
	next := o.segment("a", 40, audit.Opening{Number: 2, Previous: manifest.Sum(nil)})
	s, notes := o.sheet(20, signPart("a", 1, p.Data), next)
	require.False(t, s.InContact)
	require.Contains(t, notes, "bytes after 12:05:00 cannot be read")
	require.Contains(t, notes, "segment 2 does not continue segment 1")
}

func TestKeysAndNamesOfThatTimeCount(t *testing.T) {
	o := newOrchard(t)
	before, roster := o.part("a", beat(30)), o.sealedRoster()
	var err error
	o.signer = "successor"
	o.trust, err = trust.RotateRoot(o.trust, trust.RootChange{Operator: public(o.signer)}, o.signers(), minute(40))
	require.NoError(t, err)
	late := o.start() // a recorder that has never seen the first trust metadata
	late[2].Data = roster
	o.roster.Members[0].ID, o.roster.Members[0].Revoked = "r07.old", true
	o.join("r07", "another", member.Robot)

	s, notes := o.sheet(20, before)
	require.Equal(t, public("r07")[0], s.Robot.Key)
	require.Equal(t, "r07 was revoked after that time\nthe name r07 now belongs to a different computer (key "+public("another")[0].Short()+
		"); this report is about key "+public("r07")[0].Short(), notes)

	s, notes = o.sheet(20, o.segment("b", 0, audit.Opening{}, append(late, beat(30))...))
	ran(t, "old", s)
	require.Contains(t, notes, "signed by keys that were no longer valid")
}

func TestEarlierSegmentsAreFetchedForTheSwitchTime(t *testing.T) {
	o := newOrchard(t)
	filler := audit.Record{Kind: 200, Time: minute(11), Data: make([]byte, 2*audit.MaxPageBytes)}
	first := o.part("a", runs(10, "new", "r07"), filler, beat(30))
	carried := append(slices.Delete(o.start(), 3, 4), runs(10, "new", "r07"))
	_, last, _ := audit.Parse(first.Data)
	parts := []Segment{first, o.segment("a", 30, audit.Opening{Number: 2, Previous: last, Carried: uint(len(carried))}, append(carried, beat(60))...)}
	c := Collector{First: o.roster.Members[1:3], Request: func(_ context.Context, q *audit.Request) (*audit.Page, error) {
		p := parts[0]
		if q.Segment == 0 && q.At >= minute(30).UnixMilli() {
			p = parts[1]
		}
		return &audit.Page{Head: p.Head, Signature: p.Signature, Data: p.Data[q.Offset:min(len(p.Data), int(q.Offset)+audit.MaxPageBytes)]}, nil
	}}
	f := o.file(45)
	require.NoError(t, c.Collect(t.Context(), f))
	s, err := f.Sheet()
	require.NoError(t, err)
	require.True(t, s.InContact)
	require.True(t, s.Components[0].SinceExact)
	require.Equal(t, []string{"b sent an audit log without a valid signature"}, s.Notes)
}

// After years of daily shifts, the changes of voters make each segment this large.
func TestALargeSegmentIsFetched(t *testing.T) {
	o := newOrchard(t)
	p := o.part("a", runs(10, "new", "r07"), audit.Record{Kind: 200, Time: minute(11), Data: make([]byte, 20<<20)}, beat(60))
	c := Collector{First: o.roster.Members[1:2], Request: func(_ context.Context, q *audit.Request) (*audit.Page, error) {
		return &audit.Page{Head: p.Head, Signature: p.Signature, Data: p.Data[q.Offset:min(len(p.Data), int(q.Offset)+audit.MaxPageBytes)]}, nil
	}}
	f := o.file(45)
	require.NoError(t, c.Collect(t.Context(), f))
	require.Empty(t, f.Missing)
	require.Len(t, f.Segments, 1)
}

func TestTheExporterCannotChangeARecordersLog(t *testing.T) {
	o := newOrchard(t)
	whole, short := o.part("a", beat(30), beat(40)), o.part("a", beat(30))
	other := o.part("a", beat(30), beat(41))
	for name, forged := range map[string]Segment{
		"shortened":     {whole.Head, whole.Signature, short.Data},
		"other records": {whole.Head, whole.Signature, other.Data},
		"other head":    {short.Head, whole.Signature, short.Data},
	} {
		_, err := o.file(20, forged).Sheet()
		require.ErrorIs(t, err, ErrDamaged, name)
	}
}

func TestAChangedFileIsRefused(t *testing.T) {
	o := newOrchard(t)
	export := func(by string) []byte {
		data, err := o.file(20, o.part("a", beat(30))).Encode(func(d manifest.Digest) ([]byte, error) { return audit.Collected.Sign(keyOf(by), d), nil })
		require.NoError(t, err)
		return data
	}
	verify := func(data []byte) error {
		f, err := Decode(data)
		if err == nil {
			_, err = f.Sheet()
		}
		return err
	}
	data := export("b")
	require.NoError(t, verify(data))
	require.ErrorIs(t, verify(export("stranger")), ErrDamaged)
	for i := 0; i < len(data); i += 7 {
		require.Error(t, verify(data[:i]), "cut at %d", i)
		data[i] ^= 1
		require.Error(t, verify(data), "byte %d", i)
		data[i] ^= 1
	}
}

func TestAProgramThatDidNotRunIsNotShownAsRunning(t *testing.T) {
	o := newOrchard(t)
	h := member.Health{Format: 1, Sequence: 2, Component: "app", Phase: member.Committed, Running: manifest.Sum([]byte("old"))}
	h.SetProgram(member.ProgramDown)
	s, _ := o.sheet(11, o.part("a", audit.Record{Kind: audit.Report, Time: minute(10), Name: "0/app", Data: h.Seal("orchard").Sign(keyOf("r07")).Encode()}, beat(30)))
	require.Contains(t, s.Text(), "NOT RUNNING: down")
	require.NotContains(t, s.Components[0].LastReport.Text, "runs")
}

func TestSettingsAreNotShownAsAProgram(t *testing.T) {
	o := newOrchard(t)
	h := member.Health{Format: 1, Sequence: 2, Component: fleetconfig.Component, Phase: member.Committed, Running: update.Packaged.Digest, Crashes: 1}
	h.SetProgram(member.ProgramDown)
	s, _ := o.sheet(11, o.part("a", audit.Record{Kind: audit.Report, Time: minute(10), Name: "0/fleet-config", Data: h.Seal("orchard").Sign(keyOf("r07")).Encode()}, beat(30)))
	require.Contains(t, s.Text(), "fleet-config: no settings, since")
	require.NotContains(t, s.Text(), "NOT RUNNING")
	require.Equal(t, "has no settings", s.Components[1].LastReport.Text)
	r := &order.Rollout{ID: 2, Component: fleetconfig.Component, Release: manifest.Ref{Version: "1"}, Status: order.Finished}
	require.Equal(t, "rollout 2 of settings version 1: completed", describeRollout(r, nil))
}

func TestKeysAppearByName(t *testing.T) {
	owner, operator, successor := public("owner")[0], public("operator")[0], public("successor")[0]
	signers := trust.Signers{Owner: []ed25519.PrivateKey{keyOf("owner")}, Operator: []ed25519.PrivateKey{keyOf("operator"), keyOf("successor")}}
	open := func(b *trust.Bundle, err error) *trust.Set {
		require.NoError(t, err)
		set, err := trust.Open(manifest.Sum(b.Roots[0]), b, nil, time.Time{})
		require.NoError(t, err)
		return set
	}
	first := open(trust.Init(public("owner"), 1, public("operator"), signers, noon))
	s := &swarm{trust: first, roster: &member.Roster{Members: []member.Member{{ID: "lee", Role: member.Operator}}}}
	require.Equal(t, "lee", s.nameOfKey(first, owner))
	require.Equal(t, "lee", s.nameOfKey(first, operator))
	require.Equal(t, "key "+successor.Short(), s.nameOfKey(first, successor), "an unknown key has no name")

	keys := first.Keyring()
	keys.Holders[operator] = "lee"
	keys.Replace(operator, successor)
	release := envelope.Key{1}
	keys.Release, keys.Holders[release] = []envelope.Key{release}, "ci"
	draft, err := trust.Draft(first.Bundle(), trust.Change{Keyring: keys}, noon)
	require.NoError(t, err)
	s.trust = open(trust.CoSign(draft, signers, noon))
	require.Equal(t, "lee", s.nameOfKey(s.trust, successor))
	require.Equal(t, "ci", s.nameOfKey(s.trust, release))
	require.Equal(t, "lee (key "+operator.Short()+", since revoked)", s.nameOfKey(first, operator))
}
