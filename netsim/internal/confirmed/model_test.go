package confirmed

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

var (
	robot, ana, job = envelope.Key{1}, envelope.Key{2}, envelope.Key{3}
	old, fresh      = manifest.Ref{Version: "1.0", Digest: manifest.Digest{1}}, manifest.Ref{Version: "1.1", Digest: manifest.Digest{2}}
)

// A machine is a State that knows one robot and the key of one job.
type machine struct {
	name            string
	member, revoked bool
	zone            string
	keyRemoved      bool
	refuses, uses   manifest.Ref
}

func (m machine) Name() string                      { return m.name }
func (m machine) HasMember(envelope.Key) bool       { return m.member }
func (m machine) HasRevoked(envelope.Key) bool      { return m.revoked }
func (m machine) Label(envelope.Key, string) string { return m.zone }
func (m machine) HasKey(envelope.Key) bool          { return !m.keyRemoved }
func (m machine) HadKey(envelope.Key) bool          { return m.keyRemoved }
func (m machine) Refuses(r manifest.Ref) bool       { return m.refuses == r }
func (m machine) Uses(r manifest.Ref) bool          { return m.uses == r }

// examples has a change of each kind, a machine that has applied it, and one that contradicts it.
var examples = []struct {
	change         Change
	applies, lacks machine
}{
	{Change{Kind: Admission, Key: robot}, machine{member: true}, machine{}},
	{Change{Kind: Label, Key: robot, Name: "zone", Value: "a"}, machine{member: true, zone: "a"}, machine{member: true}},
	{Change{Kind: Revocation, Key: robot}, machine{revoked: true}, machine{member: true}},
	{Change{Kind: KeyRemoval, Key: job}, machine{keyRemoved: true}, machine{}},
	{Change{Kind: Theft, Key: job}, machine{keyRemoved: true}, machine{keyRemoved: true, uses: fresh}},
	{Change{Kind: Withdrawal, Release: fresh}, machine{refuses: fresh}, machine{uses: fresh}},
	{Change{Kind: Rollback, Release: fresh}, machine{refuses: fresh}, machine{uses: fresh}},
}

func byAna(m *Model, c Change) *Change {
	c.By, c.Signers = "ana", []envelope.Key{ana}
	return m.Request(c)
}

// behind observes the machines, and returns those that contradict a change.
func behind(m *Model, connected ...State) (names []string) {
	for _, s := range connected {
		m.Observe(s)
	}
	for _, x := range m.Spread(connected) {
		names = append(names, x.Behind...)
	}
	return slices.Compact(names)
}

func TestConfirmedChangeMustSpread(t *testing.T) {
	for _, x := range examples {
		var m Model
		m.Sign(job, fresh)
		x.applies.name, x.lacks.name = "r1", "r2"
		c := byAna(&m, x.change)
		require.Empty(t, behind(&m, x.applies, x.lacks), "%s has not succeeded", c)
		m.Confirm(c)
		require.Equal(t, []string{"r2"}, behind(&m, x.applies, x.lacks), c)
		if c.Kind != Theft { // its example has applied the removal of the key
			require.Empty(t, behind(&m, x.lacks), "no connected machine knows %s", c)
		}
	}
}

func TestRemovalOfTheSignerEndsOnlyWhatTheOwnerDidNotKnow(t *testing.T) {
	for _, x := range examples {
		for _, tc := range []struct{ stolen, known, lasts bool }{
			{false, true, true}, {true, true, true}, {true, false, false}, {false, false, x.change.isRefusal()},
		} {
			var m Model
			m.Sign(job, fresh)
			c := byAna(&m, x.change)
			m.Confirm(c)
			if x.applies.name = "owner"; tc.known {
				m.Observe(x.applies)
			}
			m.RemoveKey(ana, tc.stolen, "owner")
			x.applies.name, x.lacks.name = "r1", "r2"
			require.Equal(t, tc.lasts, len(behind(&m, x.applies, x.lacks)) > 0, "%s: %+v", c, tc)
		}
	}
}

func TestMachineMustNotUndoARevocationUnlessItLosesItsState(t *testing.T) {
	var m Model
	c := byAna(&m, Change{Kind: Revocation, Key: robot})
	m.Confirm(c)
	accepts := machine{name: "r1", member: true}
	require.Empty(t, m.Observe(accepts))
	m.Observe(machine{name: "r1", revoked: true})
	require.Equal(t, []*Change{c}, m.Observe(accepts))
	m.Forget("r1")
	require.Empty(t, m.Observe(accepts))
}

func TestOnlyABlockCanBeLifted(t *testing.T) {
	for kind, lasts := range map[Kind]bool{Rollback: false, Withdrawal: true} {
		var m Model
		c := byAna(&m, Change{Kind: kind, Release: fresh})
		m.Confirm(c)
		require.Equal(t, c, m.Refusal("ana", fresh))
		require.Nil(t, m.Refusal("ana", old))
		require.Nil(t, m.Refusal("r1", fresh))
		m.AllowBlocked(fresh)
		m.Confirm(c) // a command that has waited for the robots
		require.Equal(t, lasts, m.Refusal("ana", fresh) != nil)
	}
}

func TestLabelReplacesOnlyTheValuesThatItsOperatorKnew(t *testing.T) {
	for _, known := range []bool{false, true} {
		var m Model
		m.Confirm(byAna(&m, Change{Kind: Label, Key: robot, Name: "zone", Value: "a"}))
		if known {
			m.Observe(machine{name: "lee", member: true, zone: "a"})
		}
		m.Confirm(m.Request(Change{Kind: Label, Key: robot, Name: "zone", Value: "b", By: "lee"}))
		require.Equal(t, known, len(behind(&m, machine{name: "lee", member: true, zone: "a"})) > 0)
		m.Dismiss(robot)
		require.Empty(t, behind(&m, machine{name: "lee", member: true}))
	}
}

func TestUpdateLastsUntilACommandConcernsTheProgram(t *testing.T) {
	var us Updates
	mine, other := Program{"r1", "app"}, Program{"r2", "app"}
	u := us.Request(mine, Update{Command: "ship"})
	require.Nil(t, us.UndoneBy(mine, fresh, old), "the command has not succeeded")
	us.Confirm(u, fresh, []manifest.Digest{old.Digest, fresh.Digest})
	us.Request(other, Update{})
	us.End(func(p Program) bool { return p == other })
	require.Equal(t, u, us.UndoneBy(mine, fresh, old))
	require.Nil(t, us.UndoneBy(mine, fresh, manifest.Ref{Digest: manifest.Digest{3}}), "a new release")
	us.Request(mine, Update{})
	require.Nil(t, us.UndoneBy(mine, fresh, old))
}
