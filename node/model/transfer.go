package model

import "time"

// PeerFaults counts one peer's faults of one kind since the node started.
type PeerFaults struct {
	// Member is the peer's name, or its address if it is not a member.
	Member string    `json:"member"`
	Kind   string    `json:"kind"` // "wrong-bytes", "protocol", "false-have", "stalled", "flood"
	Count  uint64    `json:"count"`
	Last   time.Time `json:"last"`
	Text   string    `json:"text"` // describes the last fault
	// Out reports that this node excludes the peer, which it does for some minutes after Last.
	Out bool `json:"out"`
}

// Transfer describes the limits and rates of this machine's image transfers. Rates are in bytes per
// second, and a limit of 0 means no limit. Each limit is the lower of the configured limit and the
// limit in the current rollout's plan. OnlyWhen lists the configured conditions only.
type Transfer struct {
	Profile string `json:"profile"` // "lan", "mesh", "narrow" or "local"
	MaxUp   int64  `json:"max_up"`
	MaxDown int64  `json:"max_down"`
	MaxPeer int64  `json:"max_peer"`
	// MaxControl limits outgoing traffic other than images and documents.
	MaxControl int64 `json:"max_control"`
	// Now is the current upload limit. Slowed reports that it is reduced because queues on the link are
	// growing. Floored reports that it is reduced because the robot is conserving its resources.
	Now        int64       `json:"now"`
	Slowed     bool        `json:"slowed"`
	Floored    bool        `json:"floored"`
	Interfaces []string    `json:"interfaces"` // empty means all interfaces
	OnlyWhen   []Condition `json:"only_when"`
	// Plan holds the additional limits from the current rollout's plan. It is absent if the plan
	// sets none, or if this node does not have the plan.
	Plan  *PlanTransfer `json:"plan,omitempty"`
	Waits string        `json:"waits,omitempty"` // why downloads are paused
	// CongestionControl is the TCP congestion control in use.
	CongestionControl CongestionControl `json:"congestion_control"`
	// Measured lists the rates that this node has measured on its links since it started.
	Measured []LinkRate   `json:"measured"`
	Faults   []PeerFaults `json:"faults"`
}

// A LinkRate holds the measured rates of the link to one member: Up to the member, and Down from
// it. 0 means not measured.
type LinkRate struct {
	Member string `json:"member"`
	Up     int64  `json:"up"`
	Down   int64  `json:"down"`
}

// CongestionControl describes the TCP congestion control of this machine's newest connection.
type CongestionControl struct {
	// Configured is "auto", "system" or the name of an algorithm.
	Configured string `json:"configured"`
	// InUse is the name of the algorithm. It is absent before the first connection.
	InUse string `json:"in_use,omitempty"`
	// Reason explains why the configured algorithm, which is BBR for "auto", is not in use:
	// "denied" by the kernel, "missing" from the kernel or not loaded, "unsupported" on systems
	// other than Linux, or "failed" for another cause. It is absent if the algorithm is in use.
	Reason CongestionReason `json:"reason,omitempty"`
}

// A CongestionReason explains why the configured congestion control is not in use.
type CongestionReason string

// The values of CongestionControl.Reason.
const (
	CongestionDenied      CongestionReason = "denied"
	CongestionMissing     CongestionReason = "missing"
	CongestionUnsupported CongestionReason = "unsupported"
	CongestionFailed      CongestionReason = "failed"
)

// A Condition is a state of the robot that can be required for image downloads; see
// Config.OnlyWhen.
type Condition string

// The download conditions. The application reports Charging and Still through the local API. Idle
// holds while the update lock of every component is open.
const (
	Charging Condition = "charging"
	Still    Condition = "still"
	Idle     Condition = "idle"
)

// AllConditions lists the known conditions.
var AllConditions = []Condition{Charging, Still, Idle}

// A PlanTransfer holds the transfer limits in the current rollout's plan. Rates are in bytes per
// second, and 0 means no limit.
type PlanTransfer struct {
	Rollout  uint64      `json:"rollout"`
	Release  string      `json:"release"` // version of the release
	MaxUp    int64       `json:"max_up"`
	MaxDown  int64       `json:"max_down"`
	MaxPeer  int64       `json:"max_peer"`
	OnlyWhen []Condition `json:"only_when"`
	Text     string      `json:"text"` // the limits as one sentence
}

// A Departure reports whether the swarm can continue without this node.
type Departure struct {
	Schema string `json:"schema"`
	// Safe is true if other members have all images and metadata that the robots need from this node.
	Safe bool `json:"safe"`
	// Text names the members that have the images or, if Safe is false, summarizes Missing.
	Text string `json:"text"`
	// Missing describes each thing that only this node has. It is empty if Safe is true.
	Missing []string `json:"missing"`
}

// A MirroredImage is an image that a base station or a voting laptop keeps for the robots.
type MirroredImage struct {
	Release ReleaseName `json:"release"`
	// Variant is empty, and Bytes is 0, until the release's document has been downloaded.
	Variant  string `json:"variant"`
	Bytes    int64  `json:"bytes"`
	Progress uint16 `json:"progress_permille"` // 1000 if the image is complete and verified
	// Needed reports that the release is active or rolling out, and that the variant matches a robot.
	Needed  bool   `json:"needed"`
	Problem string `json:"problem,omitempty"` // why the download has failed; it is retried
	// DiskFull reports that the download has failed because the image does not fit on the disk.
	DiskFull bool `json:"disk_full,omitempty"`
}

// Conditions is the state of the conditions under which this robot downloads images.
type Conditions struct {
	Schema string `json:"schema"`
	// Hold is true if images may be downloaded now. Otherwise Text explains what is missing.
	Hold bool            `json:"hold"`
	Text string          `json:"text"`
	All  []ConditionView `json:"conditions"`
}

// A ConditionView is the state of one condition. Said is true if the application has reported a
// value that has not expired. LeftSeconds is how long that value remains valid, or 0 if there is
// none.
type ConditionView struct {
	Name        Condition `json:"name"`
	Needed      bool      `json:"needed"`
	Holds       bool      `json:"holds"`
	Said        bool      `json:"said"`
	LeftSeconds float64   `json:"left_seconds"`
}

// A ConditionsRequest is the application's report of this robot's state. Words maps each condition
// to whether it holds.
type ConditionsRequest struct {
	Words   map[Condition]bool `json:"words"`
	Seconds float64            `json:"seconds"` // how long the values are valid, at most a day
}
