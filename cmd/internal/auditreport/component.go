package auditreport

import (
	"bytes"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/audit"
)

// A Component describes one software component of the robot at the queried time.
type Component struct {
	Name    string          `json:"name"`
	Version string          `json:"version"` // or a description, if it is not a signed release
	Release manifest.Digest `json:"release"`
	// Since is when the robot switched to the release if SinceExact is true. Otherwise, it is when
	// the robot was first known to run it.
	Since      time.Time `json:"since"`
	SinceExact bool      `json:"since_exact"`
	// Phase and LastReport come from the robot's last signed report.
	Phase      string `json:"phase"`
	LastReport Line   `json:"said"`
	// Program tells whether the installed release was running, according to that report.
	Program member.ProgramState `json:"program"`

	Variant string          `json:"variant,omitempty"`
	Image   manifest.Digest `json:"image,omitzero"`
	Command []string        `json:"command,omitempty"`
	// HasSettings reports whether the release has settings. Settings holds them as the recorder
	// SettingsBy read them from the image.
	HasSettings bool               `json:"has_settings"`
	Settings    *manifest.Settings `json:"settings,omitempty"`
	SettingsBy  string             `json:"settings_by,omitempty"`

	Notes string `json:"notes,omitempty"`
	// At least OwnersNeeded of Owners have signed the release. Owners includes release keys.
	Owners       []Signer     `json:"owners,omitempty"`
	OwnersNeeded uint         `json:"owners_needed,omitempty"`
	Built        *Provenance  `json:"built,omitempty"`
	Plan         *PlanSummary `json:"plan,omitempty"`
	// Why lists the pins and swarm decisions that explain or contradict what the robot ran.
	Why       []string `json:"why"`
	Decisions []Line   `json:"decisions"`
}

// Provenance is the builder's signed provenance statement.
type Provenance struct {
	By     Signer `json:"by"`
	Tool   string `json:"tool"`
	Source string `json:"source,omitempty"`
}

// PlanSummary summarises the signed plan that rolled out a release.
type PlanSummary struct {
	Digest  manifest.Digest `json:"digest"`
	By      []Signer        `json:"by"`
	Created time.Time       `json:"created"` // according to the signer's clock
	Reason  string          `json:"reason,omitempty"`
	Waived  string          `json:"waived,omitempty"`
}

func (s *Sheet) component(name string, all []*account) Component {
	h := all[0]
	r := h.runs[name]
	d := r.report.Running
	c := Component{
		Name: name, Version: h.versionOf(name, d), Release: d, Since: r.since, SinceExact: r.seen, Phase: r.report.Phase.String(),
		LastReport: Line{Time: r.at, Text: h.describeReport(r.report)}, Program: programOf(r.report), Why: []string{},
	}
	if isSwitching(r.report) {
		s.note("NOT CERTAIN: %s was switching %s to another release, and may have switched before it reported the switch", s.Robot.ID, name)
	}
	if rel, by := h.release(d); rel != nil {
		c.Notes, c.OwnersNeeded = rel.Notes, by.Owner().Threshold
		for _, k := range slices.Concat(by.Owner().Keys, by.ReleaseKeys()) {
			c.Owners = append(c.Owners, Signer{k, h.nameOfKey(by, k)})
		}
		c.Built = h.built(rel)
		s.variant(&c, rel, all)
	} else if h.version(d) != unreleased(d) {
		s.note("no recorder has the release document of %s %s", name, c.Version)
	}
	from := r.since
	if c.Plan, from = h.planned(d, from); c.Plan != nil {
		s.earlier = append(s.earlier, c.Plan.Created)
	} else if !r.before.IsZero() { // rolled back: the reason lies in the previous release's period
		from = r.before
	}
	s.earlier = append(s.earlier, r.since)
	c.Why = h.why(&c, &s.Robot)
	c.Decisions = h.history(name, &s.Robot, from)
	return c
}

func (s *swarm) built(rel *manifest.Release) *Provenance {
	p, key, err := bundle.OpenProvenance(s.byDigest[rel.Provenance], rel)
	if err != nil {
		return nil
	}
	return &Provenance{Signer{key, s.nameOfKey(s.trust, key)}, p.Tool, p.Source}
}

// variant records in c the variant of rel that the robot ran. It selects the variant by the labels
// that the robot had when it switched to rel.
func (s *Sheet) variant(c *Component, rel *manifest.Release, all []*account) {
	labels := s.Robot.Labels
	for _, e := range all[0].before {
		if e.Kind == audit.Roster && !e.Time.After(c.Since) {
			if m := memberWith(e.roster, s.Robot.Key); m != nil {
				labels = m.Labels
			}
		}
	}
	v := rel.For(labels)
	if v == nil {
		s.note("%s %s has no variant for the labels of %s, so the robot had different labels when it installed the release", c.Name, c.Version, s.Robot.ID)
		return
	}
	c.Variant, c.Image, c.Command, c.HasSettings = v.Name, v.Manifest, v.Run, slices.Contains(v.Requires, manifest.SettingsRequirement)
	var read []byte
	for _, h := range all {
		for _, e := range slices.Concat(h.before, h.after) {
			if e.Kind != audit.Settings || e.Name != c.Release.String()+"/"+v.Name {
				continue
			}
			if settings, err := manifest.ParseSettings(e.Data); err == nil && read == nil {
				read, c.Settings, c.SettingsBy = e.Data, &settings, h.name
			} else if !bytes.Equal(read, e.Data) {
				s.note("RECORDERS DISAGREE: %s recorded different settings for %s %s", h.name, c.Name, c.Version)
			}
		}
	}
}

// planned returns the plan that rolled out the release to a robot. The parameter since is the time
// at which the robot switched to the release. planned selects the last plan for the release that
// was recorded before the switch. If there is none, it selects the first plan that was recorded
// afterwards and that an order had referred to by the queried time. The second result is the time
// of the switch or the time at which the plan was recorded, whichever is earlier.
func (w *recorderLog) planned(release manifest.Digest, since time.Time) (out *PlanSummary, from time.Time) {
	from = since
	for _, e := range slices.Concat(w.before, w.after) {
		if e.Kind != audit.Plan || e.Name != release.String() || out != nil && e.Time.After(since) {
			continue
		}
		p, digest, by, err := w.plan(e, e.Data)
		if err != nil {
			w.fault("a plan failed verification: %v", err)
			continue
		}
		// A plan that was recorded late counts only if an order referred to it by the queried time.
		named := slices.ContainsFunc(w.before, func(o entry) bool {
			return o.order.Order != nil && o.order.Order.Rollout != nil && o.order.Order.Rollout.Plan == digest
		})
		if p.Release.Digest == release && (named || !e.Time.After(since)) {
			out = &PlanSummary{digest, by, time.Unix(p.Created, 0), p.Reason, p.Waived}
			if from = since; e.Time.Before(since) {
				from = e.Time
			}
		}
	}
	return out, from
}

func (w *recorderLog) plan(e entry, data []byte) (p *rollout.Plan, digest manifest.Digest, by []Signer, err error) {
	sealed, by, err := w.signedBy(e.sets, data, envelope.Plan, envelope.SwarmScope(w.swarm.name), planRole)
	if err == nil {
		_, err = verifyWithHistory(e.sets, func(r order.Roles) (err error) {
			p, _, err = rollout.OpenPlan(data, w.swarm.name, r.Plan)
			return err
		})
		digest = sealed.Digest()
	}
	return p, digest, by, err
}

// why returns sentences that explain why the robot ran its release of the component c. For example,
// the robot was pinned, the release was the swarm's active release, or a rollout was in progress.
func (w *recorderLog) why(c *Component, m *member.Member) []string {
	out, k := []string{}, w.stateAtTime()
	if pin, err := member.ParsePin(m.Labels[member.PinLabel(c.Name)]); err == nil {
		out = append(out, "the robot was "+pin.String())
	}
	o := k.order.Order
	if o == nil {
		return append(out, "the swarm was not bootstrapped yet")
	}
	decided := o.Component(c.Name)
	switch {
	case o.Quarantined(c.Release) && !c.Release.IsZero():
		out = append(out, "the swarm had rolled back and blocked this release")
	case decided == nil || decided.Active.IsZero():
	case decided.Active.Digest != c.Release:
		out = append(out, "the swarm's active release was "+decided.Active.Version)
	default:
		text := "this was the swarm's active release"
		if g := k.genesis.Order.Component(c.Name); c.Plan == nil && g != nil && g.Active == decided.Active {
			text += " since the swarm was bootstrapped"
		}
		out = append(out, text)
	}
	if r := o.Rollout; r != nil && r.Component == c.Name && r.Status != order.Finished {
		out = append(out, describeRollout(r, k.roster))
	}
	return out
}
