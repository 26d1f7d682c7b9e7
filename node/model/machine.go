package model

import (
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/syspkg"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/inspect/selfreport"
)

// MaxOwnLinks limits the length of OwnView.Links, and MaxPieceParts that of PiecesView.Parts.
const MaxOwnLinks, MaxPieceParts = selfreport.MaxLinks, selfreport.MaxParts

// An OwnView holds the details that only a member itself knows: its links, the pieces that it has,
// and its probe results.
type OwnView struct {
	Schema string    `json:"schema"`
	Node   member.ID `json:"node"`
	Time   time.Time `json:"time"` // when the response arrived, by the requester's clock
	// Links lists peers that have recently responded to the member: first those with which it
	// exchanges pieces, then the nearest.
	Links []OwnLink `json:"links"`
	// Hears is the number of other members that the member considers alive.
	Hears int `json:"hears"`
	// Pieces shows the current or most recent image download of each component.
	Pieces []PiecesView `json:"pieces"`
	// Programs lists the member's components.
	Programs []OwnProgram `json:"programs"`
	// FreeBytes and DiskBytes are the free and total space of the disk with the state directory.
	// Both are 0 if unknown.
	FreeBytes int64 `json:"free_bytes"`
	DiskBytes int64 `json:"disk_bytes"`
	// Metrics holds the newest values, sorted by name.
	Metrics []MetricView `json:"metrics"`
}

// An OwnLink describes the link to another member.
type OwnLink struct {
	Member          string `json:"member"`
	RoundTripMicros int64  `json:"round_trip_us"` // 0 if unknown
	// Up and Down are the image transfer rates to and from that member over the last few seconds,
	// in bytes per second.
	Up   int64 `json:"up"`
	Down int64 `json:"down"`
}

// A PiecesView shows which parts of an image a member has downloaded and verified.
type PiecesView struct {
	Component string `json:"component"`
	Version   string `json:"version"`
	Pieces    int    `json:"pieces"` // the number of pieces in the whole image
	// Parts divides the pieces into equal ranges and has one digit per range, from 0 (no pieces) to
	// 9 (all pieces). During the download of a delta pack, its verified pieces count towards the
	// pieces that it will produce, up to the digit 8.
	Parts string `json:"parts"`
}

// An OwnProgram is one component of a member.
type OwnProgram struct {
	Component string `json:"component"`
	Running   string `json:"running"` // the running version, or empty if there is none
	Phase     string `json:"phase"`
	// Lock explains why the update lock is closed. It is empty if the lock is open.
	Lock   string     `json:"lock,omitempty"`
	Probes []OwnProbe `json:"probes"`
}

// An OwnProbe is the latest result of a health probe.
type OwnProbe struct {
	Name       string `json:"name"`
	Result     string `json:"result"`         // "passes", "fails" or "not run"
	Text       string `json:"text,omitempty"` // why it fails; sent only to requesters that may read the logs
	AgeSeconds int64  `json:"age_seconds"`
}

// Room shows which robots report enough disk space for a release.
type Room struct {
	Schema    string      `json:"schema"`
	Component string      `json:"component"`
	Version   string      `json:"version"`
	Robots    []RobotRoom `json:"robots"` // the robots that responded, in roster order
}

// RobotRoom is one robot's report of its disk space for a release.
type RobotRoom struct {
	ID member.ID `json:"id"`
	// LackBytes must be freed before the robot can download the release, and is 0 if there is
	// enough space. ReserveBytes is the space that images may not use.
	LackBytes    int64 `json:"lack_bytes"`
	ReserveBytes int64 `json:"reserve_bytes"`
}

// Facts holds the system information that each robot reports. See MetricsView.
type Facts struct {
	Schema string                          `json:"schema"`
	Robots map[member.ID]map[string]string `json:"robots"`
}

// Links holds the measurements of one member's network links.
type Links struct {
	Schema string    `json:"schema"`
	Node   member.ID `json:"node"`
	// Links starts with this machine's measurement of its link to Node, unless Node is this
	// machine. Node's own measurements follow, sorted by peer.
	Links []Link `json:"links"`
	// Omitted is the number of peers that Node has left out. It reports the 64 with the most traffic.
	Omitted int `json:"omitted"`
	// Unavailable explains why Node's own measurements are missing. It is absent if they are not.
	Unavailable string `json:"unavailable,omitempty"`
}

// A Link is one member's measurement of its link to a peer. Unknown values are absent.
type Link struct {
	MeasuredBy member.ID `json:"measured_by"`
	Peer       member.ID `json:"peer"`
	// RoundTripMicros is the smoothed round-trip time in microseconds.
	RoundTripMicros int64 `json:"round_trip_us,omitempty"`
	// Loss is the share of TCP packets to the peer that were retransmissions, from 0 to 1.
	Loss *float64 `json:"loss,omitempty"`
	// Up is the throughput of recent image transfers to the peer, in bytes per second.
	Up int64 `json:"up,omitempty"`
	// Down is the throughput of recent image transfers from the peer, in bytes per second.
	Down int64 `json:"down,omitempty"`
}

// A PackagesRequest selects robots, and the packages and libraries that they report.
type PackagesRequest struct {
	Robots    []member.ID `json:"robots"`
	Component string      `json:"component,omitempty"` // whose LD_LIBRARY_PATH is searched
	// Record lists the packages and libraries. If it is nil, the record of Image in this node's store is used.
	Record *syspkg.Record  `json:"record,omitempty"`
	Image  manifest.Digest `json:"image,omitzero"`
	// Reference requests all packages of a single robot, and the owners of the libraries.
	Reference bool `json:"reference,omitempty"`
}

// A PackagesResponse holds the record that was used, and the robots that responded.
type PackagesResponse struct {
	Schema string                      `json:"schema"`
	Record syspkg.Record               `json:"record"`
	Robots map[member.ID]syspkg.System `json:"robots"`
}

// MemberPackages compares a robot's system packages with those of its installed and its next releases.
type MemberPackages struct {
	Schema   string            `json:"schema"`
	Releases []ReleasePackages `json:"releases"`
}

// ReleasePackages is the comparison for one release.
type ReleasePackages struct {
	Component string `json:"component"`
	Version   string `json:"version"`
	syspkg.Comparison
}
