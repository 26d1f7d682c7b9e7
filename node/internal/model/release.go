package model

import (
	"runtime"
	"slices"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/verified"
	"github.com/starling-swarm/starling/node/update"
)

// ReleaseByDigest looks up a release in the trust metadata. For an unlisted release, the result has
// only the digest. For a zero digest it returns nil.
func ReleaseByDigest(v *verified.View, d manifest.Digest) *ReleaseName {
	if d.IsZero() {
		return nil
	}
	out := &ReleaseName{Digest: d}
	for _, r := range []manifest.Ref{update.Adopted, update.Packaged} {
		if d == r.Digest {
			out.Version = r.Version
		}
	}
	if v == nil || v.Trust == nil {
		return out
	}
	all := v.Trust.Releases()
	if i := slices.IndexFunc(all, func(l trust.Listed) bool { return l.Ref.Digest == d }); i >= 0 {
		out.Component, out.Version, out.Counter = all[i].Component, all[i].Ref.Version, all[i].Ref.Counter
	}
	return out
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
	case r.Digest == update.Packaged.Digest:
		return "the one that was installed"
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

// A ReleaseName identifies a release.
type ReleaseName struct {
	Component string          `json:"component,omitempty"`
	Version   string          `json:"version,omitempty"` // empty if the trust metadata does not list it
	Counter   uint64          `json:"counter,omitempty"`
	Digest    manifest.Digest `json:"digest"`
}

// WithMemberNames replaces the member indexes in a message of package rollout with names.
func WithMemberNames(v *verified.View, sentence string) string {
	if v.Roster == nil {
		return sentence
	}
	return rollout.Named(sentence, v.Roster)
}

// MemberNames returns the names of the members in s.
func MemberNames(v *verified.View, s member.Set) []string {
	if v.Roster == nil || s.Count() == 0 {
		return []string{}
	}
	return v.Roster.Names(s)
}

// MaxNamed is the maximum number of robots that one message lists by name.
const MaxNamed = 8

// Platform returns this machine's platform, such as "linux/arm64".
func Platform() string { return runtime.GOOS + "/" + runtime.GOARCH }

// LabelsWithPlatform returns a copy of m's labels. The platform label defaults to this machine's
// platform.
func LabelsWithPlatform(m *member.Member) map[string]string {
	out := map[string]string{member.PlatformLabel: Platform()}
	for k, v := range m.Labels {
		out[k] = v
	}
	return out
}
