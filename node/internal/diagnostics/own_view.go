package diagnostics

import (
	"time"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/own"
)

const (
	// OwnSchema is that of an OwnView.
	OwnSchema = "starling.own/v1"
	// MaxOwnLinks bounds OwnView.Links, and MaxPieceParts PiecesView.Parts.
	MaxOwnLinks, MaxPieceParts = own.MaxLinks, own.MaxParts
)

// An OwnView is what only a member itself knows: whom it hears, which pieces it has, how its probes go.
type OwnView struct {
	Schema string    `json:"schema"`
	Node   member.ID `json:"node"`
	Time   time.Time `json:"time"` // when the answer came, by the clock of who asked
	// Links are members that have answered it lately: those that it trades pieces with, then the nearest.
	Links []OwnLink `json:"links"`
	// Hears is how many other members it takes to be alive.
	Hears int `json:"hears"`
	// Pieces are those of the images that it fetches or has fetched last, one for a component.
	Pieces []PiecesView `json:"pieces"`
	// Programs are its components.
	Programs []OwnProgram `json:"programs"`
	// FreeBytes of DiskBytes are free where its state lies; both are 0 if it cannot tell.
	FreeBytes int64 `json:"free_bytes"`
	DiskBytes int64 `json:"disk_bytes"`
	// Metrics are the newest values, by name.
	Metrics []MetricView `json:"metrics"`
}

// An OwnLink is the way to another member.
type OwnLink struct {
	Member          string `json:"member"`
	RoundTripMicros int64  `json:"round_trip_us"` // 0 is not known
	// Up and Down are bytes of images per second, to it and from it, in the last seconds.
	Up   int64 `json:"up"`
	Down int64 `json:"down"`
}

// A PiecesView is which parts of an image a member has, verified.
type PiecesView struct {
	Component string `json:"component"`
	Version   string `json:"version"`
	Pieces    int    `json:"pieces"` // of the whole image
	// Parts has one digit for each of equal stretches of the pieces: 0 is none of them, 9 is all. While a pack
	// is fetched, its verified pieces count for those that it will make, up to 8.
	Parts string `json:"parts"`
}

// An OwnProgram is one component of a member.
type OwnProgram struct {
	Component string `json:"component"`
	Running   string `json:"running"` // version; empty is none
	Phase     string `json:"phase"`
	// Lock is why its update lock is closed; empty is open.
	Lock   string     `json:"lock,omitempty"`
	Probes []OwnProbe `json:"probes"`
}

// An OwnProbe is how a probe went last.
type OwnProbe struct {
	Name       string `json:"name"`
	Result     string `json:"result"`         // "passes", "fails" or "not run"
	Text       string `json:"text,omitempty"` // why it fails; only for who may have its logs
	AgeSeconds int64  `json:"age_seconds"`
}
