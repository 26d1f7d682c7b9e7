package diagnostics

import (
	"time"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/inspect/selfreport"
)

const (
	// OwnSchema is the schema of OwnView.
	OwnSchema = "starling.own/v1"
	// MaxOwnLinks limits the length of OwnView.Links, and MaxPieceParts that of PiecesView.Parts.
	MaxOwnLinks, MaxPieceParts = selfreport.MaxLinks, selfreport.MaxParts
)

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
