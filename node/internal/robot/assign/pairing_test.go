package assign

import (
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/internal/robot/pair"
)

// readSettings reads the keys that only the line "robot settings" has:
//
//	staged=V      the other slot holds V
//	linked=V      V is linked in place of the committed settings, as during its trial
//	restarts      a switch to the other slot would restart a program
//	inconclusive  the last trial has failed, but a program may have failed by itself
func (w *world) readSettings(l line) {
	s := w.Settings
	s.Restarts, s.Inconclusive = l.has("restarts"), l.has("inconclusive")
	if l.has("staged") {
		s.Staged = append(s.Staged, l.ref("staged"))
	}
	if l.has("linked") {
		s.Linked = l.ref("linked").Digest
	}
}

// readPairing reads the keys of a program's line that concern its settings. A program's values differ
// in each version V of the settings, and have that version as their digest.
//
//	with=V           the committed release runs with V in place of the linked settings
//	next-with=V      so does the release of the current or last update
//	before-with=V    so does the previous release
//	after=V/W        once W is linked, the committed release runs with V
//	next-after=V/W   so does the release of the current or last update
//	offered=R/V      the last offer was release R with V, which is "none" for no settings
//	failed-with=V,V  that release has failed with these values
//	retry=V          V is retried once that release is committed
//	unchanged        the program has the same values in the staged settings as in the committed ones
//	damaged          the committed settings are unreadable
//	secret=NAME      the robot cannot decrypt this secret
//	reboots          a switch of the settings does not restart the program
//	testing          settings are on trial with the program
//	cleared          the last settings were rolled back, but this program had not failed with them
func (w *world) readPairing(c *Component, l line) {
	s := w.Settings
	c.Pairing = Pairing{
		Values:      map[manifest.Ref]Values{{}: {}},
		Restartable: !l.has("reboots"), Testing: l.has("testing"), Cleared: l.has("cleared"),
	}
	for _, r := range s.Staged {
		v := Values{Settings: settingsOf(r.Version), MissingSecrets: l.list("secret")}
		if l.has("unchanged") {
			v.Values = s.Runs.Version
		}
		c.Values[r] = v
	}
	if l.has("damaged") {
		delete(c.Values, s.Runs)
	}

	override := func(release manifest.Ref, settings string, linked manifest.Digest) {
		p := pair.Pair{Release: release.Digest, Settings: settingsOf(settings)}
		c.Pairs.Overrides = append(c.Pairs.Overrides, pair.Override{Pair: p, Linked: linked})
	}
	if l.has("with") {
		override(c.Committed, l.args["with"], s.Linked)
		s.Ahead = append(s.Ahead, ref(s.Name, l.args["with"]))
	}
	if l.has("before-with") {
		override(c.Before, l.args["before-with"], s.Linked)
	}
	if l.has("next-with") {
		override(c.Release, l.args["next-with"], s.Linked)
	}
	if settings, linked, ok := strings.Cut(l.args["after"], "/"); ok {
		override(c.Committed, settings, ref(s.Name, linked).Digest)
	}
	if settings, linked, ok := strings.Cut(l.args["next-after"], "/"); ok {
		override(c.Release, settings, ref(s.Name, linked).Digest)
	}
	if release, settings, ok := strings.Cut(l.args["offered"], "/"); ok {
		c.Pairs.Offered = pair.Pair{Release: ref(c.Name, release).Digest, Settings: settingsOf(settings)}
	}
	c.Pairs.Failed = l.list("failed-with")
	c.Pairs.Retry = ref(fleetconfig.Component, l.args["retry"]).Digest
}

// settingsOf returns a program's values in a version of the settings.
func settingsOf(version string) pair.Settings {
	r := ref(fleetconfig.Component, version)
	return pair.Settings{Release: r, Document: r.Digest, Values: r.Version}
}

// describePairs shows a program's last offer with the keys of readPairing.
func describePairs(c *Component) string {
	versions := []string{"1", "2", "3", "4"}
	i := slices.IndexFunc(versions, func(v string) bool { return ref(c.Name, v).Digest == c.Pairs.Offered.Release })
	if i < 0 {
		return "stored: no offer\n"
	}
	text := fmt.Sprintf("stored: offered=%s/%s", versions[i], c.Pairs.Offered.Settings.Values)
	if len(c.Pairs.Failed) > 0 {
		text += " failed-with=" + strings.Join(c.Pairs.Failed, ",")
	}
	if !c.Pairs.Retry.IsZero() {
		text += " retry"
	}
	return text + "\n"
}
