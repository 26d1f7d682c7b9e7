package model

import (
	"time"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/update"
)

// A ReleaseName identifies a release.
type ReleaseName struct {
	Component string          `json:"component,omitempty"`
	Version   string          `json:"version,omitempty"` // empty if the trust metadata does not list it
	Counter   uint64          `json:"counter,omitempty"`
	Digest    manifest.Digest `json:"digest"`
}

// ReleaseByRef converts r to a ReleaseName. It returns nil if r is zero.
func ReleaseByRef(component string, r manifest.Ref) *ReleaseName {
	if r.IsZero() {
		return nil
	}
	return &ReleaseName{component, r.Version, r.Counter, r.Digest}
}

// String returns the version, such as "1.4.2", or the short digest if the version is unknown. It
// returns "nothing" for nil, and a description for a program that was installed without Starling.
func (r *ReleaseName) String() string {
	switch {
	case r == nil:
		return "nothing"
	case r.Digest == update.Adopted.Digest:
		return "its own program"
	case r.Digest == update.Packaged.Digest && r.Component == fleetconfig.Component:
		return "no settings"
	case r.Digest == update.Packaged.Digest:
		return "the packaged version"
	case r.Version == "":
		return r.Digest.Short()
	}
	return r.Version
}

// Ref returns the release as plans and orders refer to it. For nil it returns the zero value.
func (r *ReleaseName) Ref() manifest.Ref {
	if r == nil {
		return manifest.Ref{}
	}
	return manifest.Ref{Version: r.Version, Counter: r.Counter, Digest: r.Digest}
}

// Releases lists the signed releases that this node knows.
type Releases struct {
	Schema   string        `json:"schema"`
	Time     time.Time     `json:"time"`
	Trust    TrustView     `json:"trust"`
	Releases []ReleaseView `json:"releases"` // sorted by component, then by counter
	// Withdrawn lists the releases that the owners have withdrawn, oldest first.
	Withdrawn []ReleaseName `json:"withdrawn,omitempty"`
	// Signing is absent on older agents, and until the node has joined.
	Signing *SigningView `json:"signing,omitempty"`
}

// A SigningView holds what a signer of trust metadata must know about the swarm.
type SigningView struct {
	// Level is the swarm's feature level. Before the bootstrap, it is the level of this node.
	Level uint `json:"level"`
	// Older lists the members that cannot verify a signature of a digest, and Unknown those whose
	// version this node does not know.
	Older   []member.ID `json:"older,omitempty"`
	Unknown []member.ID `json:"unknown,omitempty"`
	// Keep lists the releases that robots run, are pinned to, or may roll back to.
	Keep []manifest.Digest `json:"keep,omitempty"`
	// Targets lists the releases of partial and concurrent rollouts. It may be incomplete unless
	// SelectionsKnown is true.
	Targets         []manifest.Digest `json:"targets,omitempty"`
	SelectionsKnown bool              `json:"selections_known"`
	// Complete is true if this node is up to date with a quorum, and has reports of all online robots.
	Complete bool `json:"complete"`
}

// A TrustView describes this node's trust metadata, and whether the swarm has the same version.
type TrustView struct {
	Root      uint64    `json:"root"`
	Targets   uint64    `json:"targets"`
	Digest    string    `json:"digest"`
	Expires   time.Time `json:"expires"`
	Expired   bool      `json:"expired"`
	Published bool      `json:"published"` // the voters have this version too
}

// A ReleaseView describes one release and its state in the swarm.
type ReleaseView struct {
	ReleaseName
	Active      bool     `json:"active"`
	Previous    bool     `json:"previous"`
	Rolling     bool     `json:"rolling"` // a rollout of the release is in progress
	Quarantined bool     `json:"quarantined"`
	Variants    []string `json:"variants"` // empty if this node lacks the release document
	Notes       string   `json:"notes,omitempty"`
	Held        []string `json:"held"` // variants whose image this node serves
	// InUse explains why robots may need the release, for example as a rollback target or for a pin.
	InUse string `json:"in_use,omitempty"`
}
