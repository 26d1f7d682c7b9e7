package assign

import (
	"slices"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/internal/robot/pair"
	"github.com/starling-swarm/starling/node/update"
)

// Package update bans a release or settings that have failed, whatever they ran with. This file
// tracks the values with which a release has failed, and lifts a ban for a pair that is untried.

// maxFailedValues bounds pair.State.Failed. A release is tried once more with older values.
const maxFailedValues = 8

// offer returns the pairs of a program once it may switch from one pair to another, and the retries
// that this switch needs. It adds a retry only if it changes the offered pair.
func (s *Settings) offer(c *Component, from, to pair.Pair) (state pair.State, retries []Retry) {
	state = c.Pairs
	tried, newRelease := state.Offered.Settings, state.Offered.Release != to.Release
	if newRelease { // unknown, so assume that the release ran with the present values
		tried, state.Failed, state.Retry = state.Overrides.Effective(from), nil, manifest.Digest{}
	}
	state.Offered = to

	if c.hasFailed(to.Release) {
		state.Failed = withFailure(state.Failed, tried.Values)
		if !slices.Contains(state.Failed, to.Settings.Values) {
			retries = append(retries, Retry{c.Name, update.Retry{Release: to.Release, Reason: "retry with new settings"}})
		}
	}

	switch settings := to.Settings.Release.Digest; {
	case !newRelease, c.Cleared: // settings that have failed with another program would fail again
	case s.Inconclusive:
		retries = append(retries, s.retry(settings))
	case s.hasFailed(settings): // if the new release fails too, the old one must not get them again
		state.Retry = settings
	}
	return state, retries
}

// dueRetries returns the pairs of a program without the retry that its commit has made due, and that retry.
func (s *Settings) dueRetries(c *Component) (state pair.State, retries []Retry) {
	state = c.Pairs
	if !state.Retry.IsZero() && state.Offered.Release == c.Committed.Digest {
		retries, state.Retry = []Retry{s.retry(state.Retry)}, manifest.Digest{}
	}
	return state, retries
}

func (s *Settings) retry(settings manifest.Digest) Retry {
	return Retry{s.Name, update.Retry{Release: settings, Reason: "retry with a new release"}}
}

// withFailure returns the list of failed values with one more entry. It does not modify the list.
func withFailure(failed []string, values string) []string {
	if slices.Contains(failed, values) {
		return failed
	}
	kept := failed[max(0, len(failed)+1-maxFailedValues):]
	return append(slices.Clone(kept), values)
}

// runningWith records that the offered release now runs with other values, if it does. A later failure
// is then one with these values.
func runningWith(state pair.State, running pair.Pair) pair.State {
	if state.Offered.Release == running.Release && state.Offered.Settings.Values != running.Settings.Values {
		state.Offered, state.Failed = running, nil
	}
	return state
}

// awaitedForRetry reports whether a release has failed with the present values, and its ban was lifted
// for the settings in the event e. Their batch may close before the program's turn, which must not
// lead to the failed pair again.
func (s *Settings) awaitedForRetry(c *Component, release manifest.Ref, e update.Event) bool {
	w, ok := e.(update.Wanted)
	if !ok {
		return false
	}
	offered, failed := c.Pairs.Offered, c.Pairs.Failed
	isOffered := offered.Release == release.Digest && offered.Settings.Release == w.Release
	untried := !c.hasFailed(release.Digest) && !slices.Contains(failed, offered.Settings.Values)
	return isOffered && untried && slices.Contains(failed, c.Values[s.Runs].Values)
}
