package operator

import (
	"context"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/internal/membership/rostermerge"
)

// A lateAgent is a fake agent that returns a newly committed roster only after several more
// requests.
type lateAgent struct {
	t              *testing.T
	status         node.Status
	metadata       []byte
	decided, shown []byte
	pending        []byte // the voters commit this roster just after their next rejection
	looks, lets    int
}

func (a *lateAgent) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	var out []byte
	var err error
	switch q.URL.Path {
	case "/v1/status":
		out, err = json.Marshal(a.status)
	case "/v1/trust":
		out = a.metadata
	case "/v1/roster":
		if a.looks++; a.looks%4 == 0 && a.status.Order.RosterBefore == nil {
			a.shown = a.decided
		}
		out = a.shown
	case "/v1/publish":
		says, status := a.publish(q.Body)
		out, err = json.Marshal(says)
		w.WriteHeader(status)
	}
	require.NoError(a.t, err)
	_, err = w.Write(out)
	require.NoError(a.t, err)
}

// publish returns the voters' response to a new roster.
func (a *lateAgent) publish(body io.Reader) (says any, status int) {
	data, err := io.ReadAll(body)
	require.NoError(a.t, err)
	var p node.Publication
	require.NoError(a.t, canonical.Decode(data, node.MaxPublicationBytes, &p))
	e, err := envelope.Decode(p.Word, envelope.Publish)
	require.NoError(a.t, err)
	var word rollout.Publish
	require.NoError(a.t, e.Open(rollout.PublishFormat, &word))
	current, err := envelope.Decode(a.decided, envelope.Roster)
	require.NoError(a.t, err)
	if word.ExpectRoster != current.Digest() {
		p := api.Problem{Schema: api.ProblemSchema, Code: api.Refused, Reason: fmt.Sprintf("refused by the swarm: %v: somebody else published first", rollout.ErrStale)}
		if a.pending != nil {
			a.decided, a.pending = a.pending, nil
		}
		return p, http.StatusConflict
	}
	a.decided = p.Roster
	a.lets++
	return api.Outcome{Schema: api.DoneSchema, Published: true}, http.StatusOK
}

// A change that was just committed does not block the next one, even if the agent does not show it
// yet.
func TestConsecutiveEnrollmentsDoNotBlockEachOther(t *testing.T) {
	operator, at := newTestKey(1), time.Now()
	keys, public := []ed25519.PrivateKey{operator}, []envelope.Key{envelope.KeyOf(operator)}
	b, err := trust.Init(public, 1, public, trust.Signers{Owner: keys, Operator: keys}, at)
	require.NoError(t, err)
	first := &member.Roster{Format: member.RosterFormat, Swarm: "orchard", Epoch: 1, Members: []member.Member{
		{ID: "operator", Key: envelope.KeyOf(newTestKey(2)), Role: member.Operator, JoinedAt: 1},
	}}
	roster := envelope.New(envelope.Roster, member.RosterFormat, envelope.SwarmScope("orchard"), first).Sign(operator).Encode()
	agent := &lateAgent{t: t, metadata: b.Encode(), decided: roster, shown: roster, status: node.Status{
		Swarm: "orchard", Joined: true, TrustRoot: manifest.Sum(b.Roots[0]), Order: &node.OrderView{},
	}}
	cl := api.Dial(agentServing(t, agent.ServeHTTP))
	defer cl.Close()
	for i, name := range []string{"operator-2", "operator-3"} {
		v := &Operator{Client: cl}
		require.NoError(t, v.Refresh(t.Context()))
		m, err := v.Enroll(t.Context(), operator, envelope.KeyOf(newTestKey(byte(3+i))), false)
		require.NoError(t, err)
		require.EqualValues(t, name, m.ID)
	}
	require.Equal(t, 2, agent.lets)
}

// The agent publishes its own roster between two attempts of the command, and learns the result
// late.
func TestPublishWhileTheAgentsRosterIsBeingDecided(t *testing.T) {
	operator := newTestKey(1)
	keys, public := []ed25519.PrivateKey{operator}, []envelope.Key{envelope.KeyOf(operator)}
	b, err := trust.Init(public, 1, public, trust.Signers{Owner: keys, Operator: keys}, time.Now())
	require.NoError(t, err)
	roster := func(epoch uint64) *envelope.Envelope {
		r := &member.Roster{Format: member.RosterFormat, Swarm: "orchard", Epoch: epoch, Members: []member.Member{
			{ID: "operator", Key: envelope.KeyOf(newTestKey(2)), Role: member.Operator, JoinedAt: 1},
		}}
		return envelope.New(envelope.Roster, member.RosterFormat, envelope.SwarmScope("orchard"), r).Sign(operator)
	}
	agent := &lateAgent{t: t, metadata: b.Encode(), decided: roster(1).Encode(), shown: roster(2).Encode(), pending: roster(2).Encode()}
	agent.status = node.Status{
		Swarm: "orchard", Joined: true, TrustRoot: manifest.Sum(b.Roots[0]), Order: &node.OrderView{RosterBefore: new(roster(1).Digest())},
	}
	v := &Operator{Client: api.Dial(agentServing(t, agent.ServeHTTP))}
	defer v.Client.Close()
	require.NoError(t, v.Refresh(t.Context()))
	require.NoError(t, v.PublishChange(t.Context(), operator, nil, roster(3), 3))
	require.Equal(t, roster(3).Encode(), agent.decided)
}

func TestPublishRetriesWhenTheAgentReachesItsOwnTimeLimit(t *testing.T) {
	for timeouts, published := range map[int]bool{publishTries - 1: true, publishTries: false} {
		v := &Operator{Client: api.Dial(agentServing(t, func(w http.ResponseWriter, q *http.Request) {
			var out any = node.Status{Self: node.Self{Operator: true}}
			if q.Method == http.MethodPost {
				out = api.Outcome{Schema: api.DoneSchema, Published: true}
				if timeouts--; timeouts >= 0 {
					out = api.ProblemOf(context.DeadlineExceeded)
					w.WriteHeader(api.TimedOut.Info().HTTP)
				}
			}
			require.NoError(t, json.NewEncoder(w).Encode(out))
		}))}
		defer v.Client.Close()
		done, err := v.Publish(t.Context(), &trust.Bundle{})
		if published {
			require.NoError(t, err)
			require.True(t, done.Published)
		} else {
			require.Equal(t, api.TimedOut, api.ProblemOf(err).Code)
		}
	}
}

// The voting laptop may count as online until the first attempt ends. The agent then replaces it.
func TestPublishWaitsWhileThisLaptopBecomesTheVoter(t *testing.T) {
	for name, c := range map[string]struct {
		takesTurns bool
		alive      int
		published  bool
	}{
		"in the lab":      {true, 2, true},
		"outside the lab": {true, 1, false},
		"ordinary swarm":  {false, 2, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := node.Status{Self: node.Self{Operator: true}, Order: &node.OrderView{}, Quorum: node.Quorum{TakesTurns: c.takesTurns}}
			s.Members.Robots, s.Members.Alive = 1, c.alive
			attempts := 0
			v := &Operator{Client: api.Dial(agentServing(t, func(w http.ResponseWriter, q *http.Request) {
				var out any = s
				if q.Method == http.MethodPost {
					attempts++
					out = api.Outcome{Schema: api.DoneSchema, Published: attempts > 1}
				}
				require.NoError(t, json.NewEncoder(w).Encode(out))
			}))}
			defer v.Client.Close()
			done, err := v.Publish(t.Context(), &trust.Bundle{})
			require.NoError(t, err)
			require.Equal(t, c.published, done.Published)
		})
	}
}

func newTestKey(seed byte) ed25519.PrivateKey {
	s := make([]byte, ed25519.SeedSize)
	s[0] = seed
	return ed25519.NewKeyFromSeed(s)
}

// A merge omits the other side's new robot if rosters without a stamp may have reused its slot.
func TestAnAdmissionOutlastsTheRostersOfCommands(t *testing.T) {
	operator := newTestKey(1)
	keys, public := []ed25519.PrivateKey{operator}, []envelope.Key{envelope.KeyOf(operator)}
	b, err := trust.Init(public, 1, public, trust.Signers{Owner: keys, Operator: keys}, time.Now())
	require.NoError(t, err)
	first := &member.Roster{Format: member.RosterFormat, Swarm: "orchard", Epoch: 1, Members: []member.Member{
		{ID: "operator", Key: envelope.KeyOf(newTestKey(2)), Role: member.Operator, JoinedAt: 1},
	}}
	theirs := *first
	theirs.Epoch, theirs.Members = 2, append(first.Members[:1:1], member.Member{Index: 1, ID: "r2", Key: envelope.Key{2}, JoinedAt: 2})
	changeKeys := func(v *Operator) error {
		c := &KeyChange{Operator: v}
		c.Keyring = c.currentKeyring()
		_, err := c.publish(t.Context(), nil, operator, time.Now())
		return err
	}
	enroll := func(v *Operator) error {
		_, err := v.Enroll(t.Context(), operator, envelope.Key{3}, false)
		return err
	}
	roster := envelope.New(envelope.Roster, member.RosterFormat, envelope.SwarmScope("orchard"), first).Sign(operator).Encode()
	agent := &lateAgent{t: t, metadata: b.Encode(), decided: roster, shown: roster, status: node.Status{
		Swarm: "orchard", Joined: true, TrustRoot: manifest.Sum(b.Roots[0]), Order: &node.OrderView{},
	}}
	v := &Operator{Client: api.Dial(agentServing(t, agent.ServeHTTP))}
	defer v.Client.Close()
	require.NoError(t, v.Refresh(t.Context()))
	for _, command := range []func(*Operator) error{changeKeys, changeKeys, changeKeys, enroll} {
		require.NoError(t, command(v))
		agent.shown = agent.decided
		require.NoError(t, v.Refresh(t.Context()))
	}
	require.Equal(t, []member.ID{"r2"}, rostermerge.Merge(v.Roster, &theirs, nil).Admitted)
}
