package incident

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/join"
)

// The functions in this file report only signatures that they have verified.

// holders returns the names of the people who hold the given owner or operator keys. A swarm's
// initial keys have no recorded holder, and get the name of the node that created the swarm. Any
// other key without a name is shown in full.
func (s *swarm) holders(all []envelope.Key) string {
	keys, founder := s.trust.Keyring(), s.roster.Members[0]
	if len(keys.Holders) == 0 && len(keys.Owner.Keys) == 1 && len(keys.Operator) == 1 && founder.Role == member.Operator {
		keys.Holders[keys.Owner.Keys[0]], keys.Holders[keys.Operator[0]] = string(founder.ID), string(founder.ID)
	}
	out := lists.Map(all, func(k envelope.Key) string { return cmp.Or(keys.Holders[k], "key "+k.String()) })
	return strings.Join(out, ", ")
}

// release describes who signed, built and rolled out a release.
func (s *summary) release(d manifest.Digest) {
	data := s.document("release/" + hex.EncodeToString(d[:]))
	if manifest.Sum(data) != d {
		s.printf("%s: the bundle has no release document (a program from before Starling was set up has none)", d)
		return
	}
	rel, err := s.trust.VerifyRelease(data)
	if old, bad := manifest.DecodeRelease(data); err != nil && bad == nil && s.trust.Removed(old.Component, old.Version) {
		s.printf("%s: NOT VERIFIED: %s %s has been removed from the list of releases; for its signature, see starling audit", d, old.Component, old.Version)
		return
	}
	if err != nil {
		s.printf("%s: NO VALID OWNER SIGNATURE: %v", d, err)
		return
	}
	s.printf("%s %s, release %s", rel.Component, rel.Version, d)
	if rel.Notes != "" {
		s.printf("    notes: %s", rel.Notes)
	}
	for _, v := range rel.Variants {
		s.printf("    variant %s: image %s, %d bytes", v.Name, v.Manifest, v.Bytes)
	}
	s.printf("    signed by at least %d of the owners: %s", s.trust.Owner().Threshold, s.holders(s.trust.Owner().Keys))
	if keys := s.trust.ReleaseKeys(); len(keys) > 0 {
		s.printf("    or by a release key: %s", s.holders(keys))
	}
	if data := s.document("provenance/" + hex.EncodeToString(rel.Provenance[:])); manifest.Sum(data) != rel.Provenance {
		s.printf("    builder unknown: the bundle has no provenance statement")
	} else if p, key, err := bundle.OpenProvenance(data, rel); err != nil {
		s.printf("    builder unknown: %v", err)
	} else {
		s.printf("    built by key %s with %s", key, p.Tool)
		if p.Source != "" {
			s.printf("    from source %s", p.Source)
		}
	}
	s.plans(d)
}

// plans describes the archive's plans for a release.
func (s *summary) plans(release manifest.Digest) {
	var listed []manifest.Digest
	role := s.trust.Roles().Plan
	for _, name := range slices.Sorted(maps.Keys(s.files)) {
		if !strings.Contains(name, "/documents/plan/") {
			continue
		}
		p, e, err := rollout.OpenPlan(s.data(name), s.roster.Swarm, role)
		if err != nil || p.Release.Digest != release || slices.Contains(listed, e.Digest()) {
			continue
		}
		listed = append(listed, e.Digest())
		var by []envelope.Key
		for _, sig := range e.Signatures {
			if slices.Contains(role.Keys, sig.Key) {
				by = append(by, sig.Key)
			}
		}
		s.printf("    plan %s, created %s, signed by operator %s", e.Digest().Short(), time.Unix(p.Created, 0).UTC().Format(stamp), s.holders(by))
		if p.Reason+p.Waived != "" {
			s.printf("        %s", strings.TrimSpace(p.Reason+" "+p.Waived))
		}
	}
	if listed == nil {
		s.printf("    the bundle has no plan for this release that is signed by a current operator key (a swarm's first release has no plan)")
	}
}

// order describes the newest order (the voters' signed decision) that the robot knew, and lists the
// voters that certified that order. If the archive has no orders from the robot, the orders from
// the operator's node are used.
func (s *summary) order() {
	folder := robot
	if s.files[robot+"documents/genesis"] == nil {
		folder = s.folder
	}
	if s.files[folder+"documents/genesis"] == nil {
		s.printf("none: the swarm was not bootstrapped yet")
		return
	}
	p, err := s.newest(folder + "documents/")
	if err != nil {
		s.printf("THE SWARM STATE IN %sdocuments FAILED VERIFICATION: %v", folder, err)
		return
	}
	o := p.Order
	s.printf("decision %s at %s, from %sdocuments", o.Pointer(), time.Unix(o.Time, 0).UTC().Format(stamp), folder)
	if p.Certificate == nil {
		s.printf("    swarm bootstrap, signed by the operator")
	} else {
		var by []string
		for _, sig := range p.Certificate.Signatures {
			m, known := lists.Find(s.roster.Members, func(m member.Member) bool { return m.Key == sig.Key })
			if known && p.Certificate.Statement.Verify(sig) {
				by = append(by, string(m.ID))
			}
		}
		s.printf("    signed by voters %s", strings.Join(by, ", "))
	}
	for _, c := range o.Components {
		s.printf("    %s: active release %s, previous release %s", c.Name, c.Active, c.Previous)
	}
	if r := o.Rollout; r != nil {
		s.printf("    rollout %d (%s %s), plan %s: %s", r.ID, r.Component, r.Release, r.Plan.Short(), r.Status)
	}
}

// newest returns the last order in a folder. Like a robot, it verifies the whole chain of orders,
// starting at the genesis.
func (s *summary) newest(folder string) (order.Proven, error) {
	g, e, err := order.OpenGenesis(s.data(folder+"genesis"), s.roster.Swarm, s.trust.Roles().Genesis)
	if err != nil {
		return order.Proven{}, err
	}
	var steps, later []join.Proof
	read := func(name, certificate string) {
		steps = append(steps, join.Proof{Order: s.data(folder + name), Certificate: s.data(folder + certificate)})
	}
	for i := 0; s.files[fmt.Sprintf("%schain/%03d.order", folder, i)] != nil; i++ {
		read(fmt.Sprintf("chain/%03d.order", i), fmt.Sprintf("chain/%03d.certificate", i))
	}
	if data := s.data(folder + "chain/later"); data != nil {
		if err := canonical.Decode(data, len(data), &later); err != nil {
			return order.Proven{}, err
		}
		steps = append(steps, later...)
	}
	if s.files[folder+"order"] != nil {
		read("order", "order.certificate")
	}
	ledger := order.NewLedger(g, e)
	for _, step := range steps {
		o, err := order.Decode(step.Order)
		c, bad := order.DecodeCertificate(step.Certificate)
		if err = errors.Join(err, bad); err == nil {
			err = ledger.Accept(order.Proven{Order: o, Certificate: c})
		}
		if err != nil && !errors.Is(err, order.ErrOld) {
			return order.Proven{}, err
		}
	}
	return ledger.Newest(), nil
}
