package model

import (
	"cmp"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
)

// LevelView says why the swarm's feature level is below what this build reads.
type LevelView struct {
	Next uint `json:"next"` // the level that comes next
	// WaitsFor are the first of the members that keep it from coming, as seen from here,
	// and More is how many there are beside them.
	WaitsFor []LevelWait `json:"waits_for"`
	More     int         `json:"more"`
	Text     string      `json:"text"`
	// Brings is what the next level is for, empty if this build has no word for it.
	Brings string `json:"brings,omitempty"`
	// Asks is that the level comes on the operator's word only, and LeftBehind whom it does not
	// wait for then: all members that were not heard of for a month.
	Asks       bool        `json:"asks,omitempty"`
	LeftBehind []member.ID `json:"left_behind,omitempty"`
}

// LevelWait is one member of whom it is not known yet that it reads the next level.
type LevelWait struct {
	ID member.ID `json:"id"`
	// Reads is the newest level that it says it reads, 0 if it is not heard. Of a voter
	// it may be the next one: then its signed word is to come.
	Reads uint `json:"reads"`
}

// Status is how a swarm looks from one node, for people and tools. Ages are in
// seconds before Time.
type Status struct {
	Schema string    `json:"schema"`
	Time   time.Time `json:"time"`
	// Warnings come first: what a person should do something about.
	Warnings []Warning `json:"warnings"`
	// Summary is one line for people.
	Summary string `json:"summary"`
	// Joined is false until the node takes part; then Text says what it waits
	// for, and what follows is empty.
	Joined    bool            `json:"joined"`
	Text      string          `json:"text,omitempty"`
	Swarm     string          `json:"swarm"`
	TrustRoot manifest.Digest `json:"trust_root"`
	Self      Self            `json:"self"`

	Order *OrderView `json:"order,omitempty"` // nil before the first generation
	// FeatureLevel is nil unless the swarm's level is below what this build reads.
	FeatureLevel *LevelView `json:"feature_level,omitempty"`

	Halted bool   `json:"halted"`
	Halt   string `json:"halt_reason,omitempty"`
	Alarm  string `json:"alarm,omitempty"`

	Quorum     Quorum           `json:"quorum"`
	Members    MemberCounts     `json:"members"`
	Components []SwarmComponent `json:"components"`
	Quarantine []ReleaseName    `json:"quarantine"`
	Rollout    *RolloutView     `json:"rollout,omitempty"` // the last one that was started
	// Beside are the rollouts of other components that go on meanwhile, as far as this node has heard.
	Beside []RolloutView `json:"beside,omitempty"`
	// Others are releases that robots run though they are not active, as far as this node hears robots.
	Others    []RunsOn        `json:"others,omitempty"`
	Adopted   int             `json:"adopted,omitempty"` // robots that run the program they had before Starling
	Here      []ComponentView `json:"here"`              // this robot's components
	Seeds     []Seed          `json:"seeds"`             // images served from here
	Transfer  Transfer        `json:"transfer"`          // how images use this machine's links
	LastEvent uint64          `json:"last_event"`        // number of the newest event of this node
	// Prometheus is the URL at which this node is scraped, if it can be.
	Prometheus string `json:"prometheus,omitempty"`
}

// A Warning is something that a person should look at.
type Warning struct {
	Code string `json:"code"` // "halted", "alarm", "no_quorum", …
	Text string `json:"text"` // one sentence
	Next string `json:"next"` // what to do
}

// Self is this node's entry in the roster.
type Self struct {
	ID       member.ID         `json:"id"`
	Index    member.Index      `json:"index"`
	Key      envelope.Key      `json:"key"`
	Role     string            `json:"role"`
	Labels   map[string]string `json:"labels"`
	Platform string            `json:"platform"`
	Address  string            `json:"address,omitempty"` // where others reach it; empty without a network
	Operator bool              `json:"operator"`          // this node signs rosters and lets robots in
	Voter    bool              `json:"voter"`
	Leader   bool              `json:"leader"`
}

// OrderView is the newest order that the node has verified.
type OrderView struct {
	Generation uint32          `json:"generation"`
	Index      uint64          `json:"index"`
	Digest     manifest.Digest `json:"digest"`
	Level      uint            `json:"level"`       // the swarm's feature level
	BuildLevel uint            `json:"build_level"` // the newest that this build reads
	Time       time.Time       `json:"time"`        // by the leader's clock
	AgeSeconds int64           `json:"age_seconds"`
	// RosterBefore is the roster that the order names, while the one here was made from it and the swarm has
	// not decided on that: what a further one is to replace.
	RosterBefore *manifest.Digest `json:"roster_before,omitempty"`
}

// Quorum says who decides, and whether enough of them are there, as seen here.
type Quorum struct {
	OK     bool      `json:"ok"`
	Need   int       `json:"need"`
	Alive  int       `json:"alive"`
	Leader member.ID `json:"leader,omitempty"` // as far as this node knows
	Term   uint64    `json:"term,omitempty"`   // known to voters only
	Voters []Voter   `json:"voters"`
	// Text is one sentence; if too few are there, it names who must be on.
	Text string `json:"text"`
}

// A Voter is one seat.
type Voter struct {
	ID     member.ID    `json:"id"`
	Index  member.Index `json:"index"`
	Alive  bool         `json:"alive"`
	State  string       `json:"state"`
	Leader bool         `json:"leader"`
	Self   bool         `json:"self"`
}

// MemberCounts counts the unrevoked members of the roster by what gossip says of
// them here. Unheard were never heard in this run.
type MemberCounts struct {
	Total   int `json:"total"`
	Robots  int `json:"robots"`
	Alive   int `json:"alive"`
	Suspect int `json:"suspect"`
	Dead    int `json:"dead"`
	Left    int `json:"left"`
	Unheard int `json:"unheard"`
}

// A SwarmComponent is what the swarm has decided for one component.
type SwarmComponent struct {
	Name     string       `json:"name"`
	Active   *ReleaseName `json:"active,omitempty"`
	Previous *ReleaseName `json:"previous,omitempty"`
	Floor    uint64       `json:"floor"`
}

// RunsOn is how many robots run a release of a component.
type RunsOn struct {
	Component string      `json:"component"`
	Release   ReleaseName `json:"release"`
	Robots    int         `json:"robots"`
}

// ComponentView is one component of this robot.
type ComponentView struct {
	Name      string       `json:"name"`
	Phase     string       `json:"phase"`
	Release   *ReleaseName `json:"release,omitempty"` // on its way or on trial, else the committed one
	Running   *ReleaseName `json:"running,omitempty"`
	Committed *ReleaseName `json:"committed,omitempty"`
	Slot      string       `json:"slot"`
	Progress  uint16       `json:"progress_permille"`
	Result    string       `json:"result"`
	Reason    string       `json:"reason,omitempty"`
	// Stopped is why the payload does not run though it may: somebody has stopped it by
	// hand, or this robot cannot start it.
	Stopped        string `json:"stopped,omitempty"`
	HealthySeconds uint32 `json:"healthy_seconds"`
	Crashes        uint16 `json:"crashes"`
	Failures       uint16 `json:"probe_failures"`
	Attempts       uint8  `json:"attempts_left"`
	Rollout        uint64 `json:"rollout,omitempty"`
	// LastExit is how the payload last ended by itself since the node was started, with
	// the last line it wrote; Log is where all that it prints goes: a file, or the command
	// that shows it.
	LastExit string   `json:"last_exit,omitempty"`
	Log      string   `json:"log,omitempty"`
	Gate     GateView `json:"gate"`
}

// GateView is how a component's interlock stands.
type GateView struct {
	Schema    string      `json:"schema,omitempty"`
	Component string      `json:"component,omitempty"`
	Mode      string      `json:"mode"` // "", "permit" or "hold"
	Open      bool        `json:"open"`
	Reason    string      `json:"reason,omitempty"`
	Leases    []LeaseView `json:"leases"`
}

// LeaseView is one application's word on a gate.
type LeaseView struct {
	Owner       string  `json:"owner"`
	Reason      string  `json:"reason,omitempty"`
	LeftSeconds float64 `json:"left_seconds"`
}

// A Seed is an image that this node serves. What was sent before Since is not
// counted: the figures are kept in memory, and start anew with the node.
type Seed struct {
	Release     ReleaseName     `json:"release"`
	Variant     string          `json:"variant"`
	Image       manifest.Digest `json:"image"` // of its manifest
	Bytes       int64           `json:"bytes"`
	SentBytes   int64           `json:"sent_bytes"`
	SentRatio   float64         `json:"sent_ratio"` // how often the image has left this node
	Since       time.Time       `json:"since"`      // SentBytes and SentRatio count from here
	Takers      int             `json:"takers"`     // members that fetch from here now
	SafeToLeave bool            `json:"safe_to_leave"`
}

// Open are the rollouts that are under way, as far as the node has heard, the newest first.
func (s *Status) Open() []*RolloutView {
	var out []*RolloutView
	for i := range s.Beside {
		out = append(out, &s.Beside[i])
	}
	if s.Rollout != nil && !s.Rollout.Final {
		out = append(out, s.Rollout)
	}
	slices.SortStableFunc(out, func(a, b *RolloutView) int { return cmp.Compare(b.ID, a.ID) })
	return out
}

// An Explanation says in one sentence why things stand as they do, and what to do.
type Explanation struct {
	Schema  string    `json:"schema"`
	Time    time.Time `json:"time"`
	SeenBy  member.ID `json:"seen_by"`
	Node    member.ID `json:"node,omitempty"` // empty: the rollout
	Rollout uint64    `json:"rollout,omitempty"`
	// Code is a word for tools: "running", "held", "halted", "no_quorum", and of a
	// node "gate_closed", "fetching", "out_of_reach", "no_variant", …
	Code    string   `json:"code"`
	Text    string   `json:"text"`
	Details []string `json:"details"`
	Next    string   `json:"next"`
}

// EnoughRobots is the prefix of Quorum.Text when enough robots have joined to bootstrap the swarm.
const EnoughRobots = "enough robots have joined"

// RejoinHint returns the next step for a machine that was revoked.
func RejoinHint(operator bool) string {
	if operator {
		return "ask who runs the swarm for a new starling operator invite; if a restored laptop has this one's place, go on with that; if a thief has done it: starling help key rotate"
	}
	return "to come back as a new member, with a new invite: sudo starling join INVITE --service --anew"
}
