// Package model defines the requests and results of the methods of node.Node, and the Network
// interfaces. Most results are also the JSON documents of the local API (package node/api). Package node
// has an alias for each type, so node.Status and model.Status are the same type.
//
// A program that runs on a robot usually needs only package node/robot.
package model

import (
	"cmp"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
)

// Status is the state of a swarm as one node sees it. Ages are in seconds before Time.
type Status struct {
	Schema string    `json:"schema"`
	Time   time.Time `json:"time"`
	// Warnings lists the problems that need a person's attention.
	Warnings []Warning `json:"warnings"`
	// Summary describes the status in one line.
	Summary string `json:"summary"`
	// Joined is false until the node takes part in the swarm. Until then, Text explains what the
	// node is waiting for, and the fields that describe the swarm are empty.
	Joined    bool            `json:"joined"`
	Text      string          `json:"text,omitempty"`
	NotJoined *cause.Cause    `json:"not_joined,omitempty"` // the cause that Text describes
	Swarm     string          `json:"swarm"`
	TrustRoot manifest.Digest `json:"trust_root"`
	Self      Self            `json:"self"`

	Order *OrderView `json:"order,omitempty"` // absent until the swarm is bootstrapped
	// FeatureLevel is present only if this build supports a higher level than the swarm uses.
	FeatureLevel *LevelView `json:"feature_level,omitempty"`

	Halted bool   `json:"halted"`
	Halt   string `json:"halt_reason,omitempty"`
	Alarm  string `json:"alarm,omitempty"`

	// IntermittentPower is true if the robots' power is cut routinely, so that a robot which stops
	// reporting has probably been switched off.
	IntermittentPower bool `json:"intermittent_power,omitempty"`
	// Development is true in a swarm for trying changes.
	Development bool `json:"development,omitempty"`
	// Starting is true in the first seconds of this node, when a member that it has not seen may well be online.
	Starting bool `json:"starting,omitempty"`

	Quorum     Quorum           `json:"quorum"`
	Members    MemberCounts     `json:"members"`
	Components []SwarmComponent `json:"components"`
	Quarantine []ReleaseName    `json:"quarantine"`
	Rollout    *RolloutView     `json:"rollout,omitempty"` // the most recently started rollout
	// Beside lists the concurrent rollouts of other components that this node knows.
	Beside []RolloutView `json:"beside,omitempty"`
	// PendingRollbacks lists the rollbacks that the voters have not recorded yet, oldest first.
	PendingRollbacks []PendingRollback `json:"pending_rollbacks,omitempty"`
	// Discarded lists the decisions that were lost when split histories joined.
	Discarded []DiscardedDecision `json:"discarded,omitempty"`
	// OutdatedSince is set on an operator's node that reaches no member. Later changes are unknown to it.
	OutdatedSince *time.Time `json:"outdated_since,omitempty"`
	// Waits lists what rollouts, rollbacks and robots that catch up are waiting for.
	Waits []Wait `json:"waits,omitempty"`
	// Others lists the releases that robots run although they are not active, according to the
	// reports that this node has received.
	Others    []RunsOn        `json:"others,omitempty"`
	Adopted   int             `json:"adopted,omitempty"` // robots that still run their program from before Starling
	Here      []ComponentView `json:"here"`              // this robot's components
	Seeds     []Seed          `json:"seeds"`             // images that this node serves
	Transfer  Transfer        `json:"transfer"`          // limits and rates of image transfers
	LastEvent uint64          `json:"last_event"`        // number of this node's newest event
	// Mirrored lists the images that a base station keeps for the robots, most urgent first.
	Mirrored []MirroredImage `json:"mirrored,omitempty"`
	// Prometheus is the URL of this node's Prometheus endpoint, if it has one.
	Prometheus string `json:"prometheus,omitempty"`
}

// MayBeOffline reports whether it is normal that a member with the given role is offline. That holds
// for operators' laptops, and for robots if their power is intermittent.
func (s *Status) MayBeOffline(role string) bool {
	return role == member.Operator.String() || s.IntermittentPower && role == member.Robot.String()
}

// A Warning is a problem that needs a person's attention.
type Warning struct {
	Code string `json:"code"` // "halted", "alarm", "no_quorum", …
	Text string `json:"text"` // one sentence
	Next string `json:"next"` // the recommended next step
	// About is absent if the warning is about this node or the whole swarm, and on older agents.
	About *Subject `json:"about,omitempty"`
}

// A Subject names the members that a warning is about.
type Subject struct {
	Robots    []string `json:"robots"`
	Component string   `json:"component,omitempty"` // absent if the warning is not about one component
}

// Robots returns the names of the members that the warning is about.
func (w *Warning) Robots() []string {
	if w.About == nil {
		return nil
	}
	return w.About.Robots
}

// Warns reports whether the status has a warning with one of the codes.
func (s *Status) Warns(codes ...string) bool {
	return slices.ContainsFunc(s.Warnings, func(w Warning) bool { return slices.Contains(codes, w.Code) })
}

// Self is this node's entry in the roster.
type Self struct {
	ID       member.ID         `json:"id"`
	Index    member.Index      `json:"index"`
	Key      envelope.Key      `json:"key"`
	Role     string            `json:"role"`
	Labels   map[string]string `json:"labels"`
	Platform string            `json:"platform"`
	Address  string            `json:"address,omitempty"` // where other members reach this node; empty without a network
	Operator bool              `json:"operator"`          // this node signs rosters and admits robots
	Voter    bool              `json:"voter"`
	Leader   bool              `json:"leader"`
	// Relayed reports that this node takes part in the swarm through relays.
	Relayed bool `json:"relayed,omitempty"`
	// Relays names this node's relays. It may be empty for a moment while the node changes them.
	Relays []member.ID `json:"relays,omitempty"`
}

// An OrderView describes the newest order (the state signed by the voters) that the node has
// verified.
type OrderView struct {
	Generation uint32          `json:"generation"`
	Index      uint64          `json:"index"`
	Digest     manifest.Digest `json:"digest"`
	Level      uint            `json:"level"`       // the swarm's feature level
	BuildLevel uint            `json:"build_level"` // the highest level that this build supports
	Time       time.Time       `json:"time"`        // according to the leader's clock
	AgeSeconds int64           `json:"age_seconds"`
	// RosterBefore is the digest of the order's roster. It is present only while this node has a
	// newer roster, derived from it, that the voters have not accepted yet. A further roster change
	// must name it as the roster to replace.
	RosterBefore *manifest.Digest `json:"roster_before,omitempty"`
}

// A LevelView explains why the swarm's feature level is lower than the highest level that this
// build supports.
type LevelView struct {
	Next uint `json:"next"` // the next feature level
	// WaitsFor lists the first members that block the next level, as this node sees them. More is
	// the number of further such members.
	WaitsFor []LevelWait `json:"waits_for"`
	More     int         `json:"more"`
	Text     string      `json:"text"`
	// Brings describes the features of the next level. It is empty if this build has no
	// description.
	Brings string `json:"brings,omitempty"`
	// Asks reports that the level is raised only at an operator's request. LeftBehind lists the
	// members that such a request does not wait for, because they have been offline for a month.
	Asks       bool        `json:"asks,omitempty"`
	LeftBehind []member.ID `json:"left_behind,omitempty"`
}

// A LevelWait is a member that is not yet known to support the next feature level.
type LevelWait struct {
	ID member.ID `json:"id"`
	// Reads is the highest level that the member advertises, or 0 if it is unreachable. For a voter
	// it may already be the next level; its signed confirmation is then still missing.
	Reads uint `json:"reads"`
}

// Quorum lists the voters, and reports whether this node can reach enough of them.
type Quorum struct {
	OK     bool      `json:"ok"`
	Need   int       `json:"need"`
	Alive  int       `json:"alive"`
	Leader member.ID `json:"leader,omitempty"` // as far as this node knows
	Term   uint64    `json:"term,omitempty"`   // known to voters only
	Voters []Voter   `json:"voters"`
	Fixed  bool      `json:"fixed,omitempty"` // the operator has chosen the voters
	// TakesTurns reports that this laptop needs no quorum. It becomes the only voter of its development swarm
	// with its next change, because the laptop that votes is offline.
	TakesTurns bool `json:"takes_turns,omitempty"`
	// Text describes the quorum in one sentence. Without a quorum, it names the unreachable voters.
	Text string `json:"text"`
}

// A Voter describes one voting member.
type Voter struct {
	ID     member.ID    `json:"id"`
	Index  member.Index `json:"index"`
	Alive  bool         `json:"alive"`
	State  string       `json:"state"`
	Leader bool         `json:"leader"`
	Self   bool         `json:"self"`
}

// MemberCounts counts the unrevoked members of the roster by their gossip state on this node.
// Unheard counts the members with which this node has had no contact since it started.
type MemberCounts struct {
	Total   int `json:"total"`
	Robots  int `json:"robots"`
	Alive   int `json:"alive"`
	Suspect int `json:"suspect"`
	Dead    int `json:"dead"`
	Left    int `json:"left"`
	Unheard int `json:"unheard"`
	// Relayed counts the members in Alive that are online through relays.
	Relayed int `json:"relayed,omitempty"`
}

// A SwarmComponent holds the releases that the swarm has selected for one component.
type SwarmComponent struct {
	Name     string       `json:"name"`
	Active   *ReleaseName `json:"active,omitempty"`
	Previous *ReleaseName `json:"previous,omitempty"`
	Floor    uint64       `json:"floor"`
}

// RunsOn counts the robots that run one release of a component.
type RunsOn struct {
	Component string      `json:"component"`
	Release   ReleaseName `json:"release"`
	Robots    int         `json:"robots"`
}

// A ComponentView is the state of one component on this robot.
type ComponentView struct {
	Name      string       `json:"name"`
	Phase     string       `json:"phase"`
	Release   *ReleaseName `json:"release,omitempty"` // the release being installed or on trial, otherwise the committed release
	Running   *ReleaseName `json:"running,omitempty"`
	Committed *ReleaseName `json:"committed,omitempty"`
	Slot      string       `json:"slot"`
	Progress  uint16       `json:"progress_permille"`
	Result    string       `json:"result"`
	Reason    string       `json:"reason,omitempty"`
	// ReasonCause and StopCause are Reason and Stopped as codes with fields. Older agents send neither.
	ReasonCause *cause.Cause `json:"cause,omitempty"`
	StopCause   *cause.Cause `json:"stop_cause,omitempty"`
	// Program is the state of the program of the release Running. ProgramCause explains a failing or
	// stopped program.
	Program      ProgramState `json:"program"`
	ProgramCause string       `json:"program_cause,omitempty"`
	// Stopped is the reason why the program is not running: it was stopped manually, or this robot
	// cannot start it.
	Stopped        string `json:"stopped,omitempty"`
	HealthySeconds uint32 `json:"healthy_seconds"`
	Crashes        uint16 `json:"crashes"`
	Failures       uint16 `json:"probe_failures"`
	Attempts       uint8  `json:"attempts_left"`
	Rollout        uint64 `json:"rollout,omitempty"`
	// Modified lists up to 100 files of the release Committed that no longer match it.
	Modified []string `json:"modified,omitempty"`
	// LastExit describes the program's last unrequested exit since the node started, and includes
	// its last line of output. Log is the path of the program's log file, or the command that shows
	// its output.
	LastExit string   `json:"last_exit,omitempty"`
	Log      string   `json:"log,omitempty"`
	Gate     GateView `json:"gate"`
}

// A GateView is the state of a component's update lock.
type GateView struct {
	Schema    string      `json:"schema,omitempty"`
	Component string      `json:"component,omitempty"`
	Mode      string      `json:"mode"` // "", "permit" or "hold"
	Open      bool        `json:"open"`
	Reason    string      `json:"reason,omitempty"`
	Leases    []LeaseView `json:"leases"`
	// UpdateWaiting is true while a release or new settings wait for this lock.
	UpdateWaiting bool `json:"update_waiting,omitempty"`
}

// A LeaseView is one application's lease on an update lock.
type LeaseView struct {
	Owner       string  `json:"owner"`
	Reason      string  `json:"reason,omitempty"`
	LeftSeconds float64 `json:"left_seconds"`
}

// A Seed is an image that this node serves. The upload counters are kept in memory and are reset
// when the node restarts.
type Seed struct {
	Release     ReleaseName     `json:"release"`
	Variant     string          `json:"variant"`
	Image       manifest.Digest `json:"image"` // digest of the image's manifest
	Bytes       int64           `json:"bytes"`
	SentBytes   int64           `json:"sent_bytes"`
	SentRatio   float64         `json:"sent_ratio"` // SentBytes divided by Bytes
	Since       time.Time       `json:"since"`      // start of the period that SentBytes and SentRatio cover
	Takers      int             `json:"takers"`     // members that are currently downloading from this node
	SafeToLeave bool            `json:"safe_to_leave"`
}

// Open returns the rollouts in progress that the node knows, newest first.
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

// The schema names of a node's JSON documents. The version increases when a key is removed or
// changes its meaning. New keys may be added at any time.
const (
	StatusSchema     = "starling.status/v1"
	NodesSchema      = "starling.nodes/v1"
	LinksSchema      = "starling.links/v1"
	ExplainSchema    = "starling.explain/v1"
	ConditionsSchema = "starling.conditions/v1"
	GateSchema       = "starling.gate/v1" // for a GateView that is not part of another document
	ReachSchema      = "starling.reached/v1"

	ReleasesSchema = "starling.releases/v1"
	RolloutsSchema = "starling.rollouts/v1"
	// RolloutDetailSchema is the schema of one rollout with its events. The command line prints a
	// rollout without events as starling.rollout/v1.
	RolloutDetailSchema = "starling.rollout-detail/v1"

	StoreSchema      = "starling.store/v1"
	StoreCheckSchema = "starling.storecheck/v1"
	CollectedSchema  = "starling.collected/v1"
	PacksSchema      = "starling.packs/v1"
	RoomSchema       = "starling.room/v1"
	WorksSchema      = "starling.works/v1"

	CheckupSchema       = "starling.checkup/v1"
	CourseSchema        = "starling.course/v1"
	DeliverySchema      = "starling.delivery/v1"
	DepartureSchema     = "starling.departure/v1"
	EvidenceSchema      = "starling.evidence/v1"
	FactsSchema         = "starling.facts/v1"
	KnowledgeSchema     = "starling.knowledge/v1"
	LogsSchema          = "starling.logs/v1"
	MetricsSchema       = "starling.metrics/v1"
	OwnSchema           = "starling.own/v1"
	ProgramResultSchema = "starling.program-result/v1"
	ProgramTicketSchema = "starling.program-ticket/v1"
	ReplacementSchema   = "starling.replacement/v1"
	RetrySchema         = "starling.retry/v1"
	RobotSchema         = "starling.robot/v1"
	VariablesSchema     = "starling.variables/v1"
	VotersChangeSchema  = "starling.voters-change/v1"
)
