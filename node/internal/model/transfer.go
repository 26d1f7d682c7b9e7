package model

import (
	"time"
)

// A PeerFaults counts what one peer did wrong since the node was started.
type PeerFaults struct {
	// Member is its name, or the address of a stranger.
	Member string    `json:"member"`
	Kind   string    `json:"kind"` // "wrong-bytes", "protocol", "false-have", "stalled", "flood"
	Count  uint64    `json:"count"`
	Last   time.Time `json:"last"`
	Text   string    `json:"text"` // of the last
	// Out says that this node leaves it out, for some minutes after Last.
	Out bool `json:"out"`
}

// Transfer is how images use this machine's links. Rates are in bytes per second; a
// limit of 0 is none. The limits are those in force: the configuration's, or the open
// plan's where that is lower. OnlyWhen is the configuration's.
type Transfer struct {
	Profile string `json:"profile"` // "lan", "mesh", "narrow" or "local"
	MaxUp   int64  `json:"max_up"`
	MaxDown int64  `json:"max_down"`
	MaxPeer int64  `json:"max_peer"`
	// MaxControl is what may be sent beside images and documents.
	MaxControl int64 `json:"max_control"`
	// Now is what may be sent at this moment. Slowed says that it is less because
	// queues on the link are growing, Floored because the robot spares itself.
	Now        int64       `json:"now"`
	Slowed     bool        `json:"slowed"`
	Floored    bool        `json:"floored"`
	Interfaces []string    `json:"interfaces"` // none: all
	OnlyWhen   []Condition `json:"only_when"`
	// Plan is what the plan of the open rollout asks for beside the configuration, absent
	// if that is nothing, or the plan is not here.
	Plan  *PlanTransfer `json:"plan,omitempty"`
	Waits string        `json:"waits,omitempty"` // why nothing is fetched now
	// CongestionControl is the TCP congestion control in use.
	CongestionControl CongestionControl `json:"congestion_control"`
	// Measured are links in use since the node was started, as they were seen here.
	Measured []LinkRate   `json:"measured"`
	Faults   []PeerFaults `json:"faults"`
}

// A LinkRate is what was measured of a member's link: what it took, and what it sent.
// 0 is not measured.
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
	// Reason tells why the configured algorithm, which is BBR for "auto", is not in use: "denied"
	// by the kernel, "missing" from the kernel or not loaded, "unsupported" on systems other
	// than Linux, or "failed" for another cause. It is absent if the algorithm is in use.
	Reason CongestionReason `json:"reason,omitempty"`
}

// A CongestionReason tells why the configured congestion control is not in use.
type CongestionReason string

// The values of CongestionControl.Reason.
const (
	CongestionDenied      CongestionReason = "denied"
	CongestionMissing     CongestionReason = "missing"
	CongestionUnsupported CongestionReason = "unsupported"
	CongestionFailed      CongestionReason = "failed"
)

// A Condition is a state of the robot in which it may fetch images: see
// Config.OnlyWhen.
type Condition string

// The conditions. The application says whether the first two hold, over the local API;
// Idle holds while every component's gate is open.
const (
	Charging Condition = "charging"
	Still    Condition = "still"
	Idle     Condition = "idle"
)

// AllConditions are those that there are.
var AllConditions = []Condition{Charging, Still, Idle}

// A PlanTransfer is what the plan of the open rollout asks of transfers. Rates are in
// bytes per second, 0 is no limit.
type PlanTransfer struct {
	Rollout  uint64      `json:"rollout"`
	Release  string      `json:"release"` // version
	MaxUp    int64       `json:"max_up"`
	MaxDown  int64       `json:"max_down"`
	MaxPeer  int64       `json:"max_peer"`
	OnlyWhen []Condition `json:"only_when"`
	Text     string      `json:"text"` // the same, as one sentence
}
