// Package pair decides which values a release of a program runs with while the robot switches both.
//
// A program and the settings each have their own record and link, so no single write can switch both.
// A Table overrides the linked settings for particular releases instead. Once it is on disk, the program's
// own switch selects the new values, and its own rollback selects the old ones, whichever settings are
// linked. The settings can then follow at any time without restarting that program.
package pair

import (
	"slices"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// Settings is one version of the settings, as it applies to one program.
type Settings struct {
	// Release is zero if the robot has no settings.
	Release manifest.Ref `json:"release,omitzero"`
	// Document identifies the content of the version, and Values the program's values in it.
	Document manifest.Digest `json:"document,omitzero"`
	Values   string          `json:"values,omitempty"`
}

// A Pair is a release of a program and the settings that it runs with. Release is zero before the first
// install.
type Pair struct {
	Release  manifest.Digest `json:"release,omitzero"`
	Settings Settings        `json:"settings"`
}

// An Override makes a pair apply while the settings with the document Linked are linked.
type Override struct {
	Pair
	Linked manifest.Digest `json:"linked,omitzero"`
}

// A Table holds the overrides of one program. Its methods do not modify it.
type Table []Override

// Lookup returns the settings that override the linked document for a release.
func (t Table) Lookup(release, linked manifest.Digest) (Settings, bool) {
	for _, o := range t {
		if o.Release == release && o.Linked == linked {
			return o.Settings, true
		}
	}
	return Settings{}, false
}

// Effective returns the settings with which p.Release starts while p.Settings is linked.
func (t Table) Effective(p Pair) Settings {
	if s, ok := t.Lookup(p.Release, p.Settings.Document); ok {
		return s
	}
	return p.Settings
}

// Prepare returns the table for a switch from the committed release and the linked settings to a target.
// It must be on disk before either switches. If joint is true, the program switches first, and the settings
// wait for its commit.
func (t Table) Prepare(from, to Pair) (_ Table, joint bool) {
	has := t.Effective(from)
	t = t.without(to.Release, to.Settings.Document)
	if from.Release == to.Release || from.Settings.Document == to.Settings.Document {
		return t, false
	}
	t = slices.DeleteFunc(t, func(o Override) bool { return o.Release != from.Release || o.Linked != from.Settings.Document })
	if has.Values == to.Settings.Values && from.Settings.Values == to.Settings.Values {
		return t, false
	}
	t = append(t, Override{to, from.Settings.Document})
	if !from.Release.IsZero() {
		t = append(t, Override{Pair{from.Release, has}, to.Settings.Document})
	}
	return t, true
}

func (t Table) without(release, linked manifest.Digest) Table {
	return slices.DeleteFunc(slices.Clone(t), func(o Override) bool { return o.Release == release && o.Linked == linked })
}

// A State is what a robot stores about the pairs of one program.
type State struct {
	Overrides Table `json:"overrides,omitempty"`
	// Offered is the last pair that the program was allowed to switch to. A failure of its release is a
	// failure with these values.
	Offered Pair `json:"offered,omitzero"`
	// Failed holds the digests of the last few values with which that release has failed.
	Failed []string `json:"failed,omitempty"`
	// Retry names settings that have failed with an earlier release. Their ban ends once the program has
	// committed the offered release.
	Retry manifest.Digest `json:"retry,omitzero"`
}

// Equal reports whether s and other have the same content.
func (s State) Equal(other State) bool {
	return s.Offered == other.Offered && s.Retry == other.Retry && slices.Equal(s.Failed, other.Failed) && slices.Equal(s.Overrides, other.Overrides)
}
