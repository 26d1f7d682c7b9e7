package settingsbuild

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/releasebuild"
	"github.com/starling-swarm/starling/cmd/internal/configfile"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/api"
)

// Diff prints what an apply would change.
func (s *Source) Diff(ctx context.Context) error {
	p, err := s.propose(ctx, false)
	if err != nil {
		return err
	}
	if p.refusal == nil {
		p.Warnings = slices.Concat(s.outdated(p.merge.before), p.Warnings, p.history.repeats)
	} else {
		p.Warnings = append(p.Warnings, problem.Of(p.refusal).Reason)
	}
	return s.c.Result(&p.DiffResult, func() {
		p.print(s.c)
		if p.refusal != nil {
			s.c.Hint("%s", problem.Of(p.refusal).Next)
		} else if r := s.v.Swarm().SettingsRollout(); r != nil {
			s.c.Hint("rollout %d (version %s) has not ended; to follow it, run: starling rollout watch %[1]d", r.ID, &r.Release)
		} else if p.Pending && len(p.history.repeats) == 0 {
			s.c.Hint("to roll out the changes, run: %s", s.Command("config apply"))
		}
	})
}

// PendingFor returns what an apply would change for one robot. It also returns a warning for each version
// that was rolled back and whose values the file still has.
func (s *Source) PendingFor(ctx context.Context, active *fleetconfig.Document, m *member.Member) (changes []Change, repeats []string, err error) {
	if s.named && safefile.Missing(s.Path) {
		return nil, nil, fmt.Errorf("%s does not exist", s.Path)
	}
	f, err := s.Read(ctx)
	if err != nil {
		return nil, nil, err
	}
	merged, refusal, err := s.mergeForApply(ctx, f)
	if err != nil || refusal != nil {
		return nil, nil, cmp.Or(err, refusal)
	}
	next, _, problems := s.document(ctx, merged.after)
	if len(problems) > 0 {
		return nil, nil, problems
	}
	differences := fleetconfig.Changes(active, next, []member.Member{*m})
	if len(differences) == 0 {
		return nil, nil, nil
	}
	h, err := s.readHistory(ctx, active, next)
	if err != nil {
		return nil, nil, err
	}
	return changesOf(differences), h.repeats, nil
}

// DiffSchema identifies a DiffResult in JSON.
const DiffSchema = "starling.config-diff/v1"

// DiffResult is the difference between the source file and the active configuration.
type DiffResult struct {
	Schema string `json:"schema"`
	File   string `json:"file"`
	Active string `json:"active"` // the active version; empty if there is none
	// Pending is true if "config apply" would create a version.
	Pending bool     `json:"pending"`
	Changes []Change `json:"changes"`
	// Joined, Modified and Left name the robots that have joined, have another name or other labels, or
	// have left since the active version was made.
	Joined   []string `json:"joined"`
	Modified []string `json:"modified"`
	Left     []string `json:"left"`
	Restarts []string `json:"restarts"` // the robots on which a program gets other values
	Warnings []string `json:"warnings"`
}

// A proposal is the next version of the configuration, before it is sealed.
type proposal struct {
	DiffResult
	merge   *merge // its result is the file to apply
	refusal error  // why that file must not be applied
	history *history
	// unsealable are the new robots that next omits, because this laptop cannot decrypt their secrets.
	unsealable   []string
	active, next *fleetconfig.Document
	differences  []fleetconfig.Change
	components   robotComponents
	// robotChanges are the values that change on the robots in Joined and Modified.
	robotChanges []Change
}

// propose merges the source file with the latest version unless overwrite is set. It checks the result,
// and compares it with the active version.
func (s *Source) propose(ctx context.Context, overwrite bool) (p *proposal, err error) {
	if s.named && safefile.Missing(s.Path) {
		return nil, problem.New(api.Usage, "check the path; to create the file, run: "+s.Command("config set NAME=VALUE"), "%s does not exist", s.Path)
	}
	if taken, err := releasebuild.RobotsHaveConfigName(ctx, s.v); err != nil {
		return nil, err
	} else if taken {
		return nil, problem.New(api.Refused, "give that component another name in robot.yaml", "the robots have a component of their own named %s, so they cannot receive settings", fleetconfig.Component)
	}
	active, robots := s.v.Swarm().Active(fleetconfig.Component), s.v.Roster.Robots()
	p = &proposal{DiffResult: DiffResult{Schema: DiffSchema, File: s.Path, Active: active.Version, Joined: []string{}, Modified: []string{}, Left: []string{}, Warnings: []string{}}}
	f, err := s.Read(ctx)
	if err != nil {
		return nil, err
	}
	if p.merge = (&merge{before: f, after: f, latest: s.latest()}); !overwrite {
		if p.merge, p.refusal, err = s.mergeForApply(ctx, f); err != nil {
			return nil, err
		}
	}
	var problems configfile.Problems
	var former []string
	if p.next, former, problems = s.document(ctx, p.merge.after); len(problems) > 0 {
		if p.refusal != nil {
			return nil, p.refusal
		}
		if p.merge.after != f {
			return nil, problem.New(api.Usage, "to write the merged file, run: "+s.Command("config pull")+"; then correct these lines",
				"%s has problems after a merge with settings version %d:\n%v", s.Path, p.merge.latest.Counter, problems)
		}
		if safefile.Missing(s.Path) { // the problems name its lines
			if _, _, err := s.update(ctx, func(f *configfile.File) (*configfile.File, error) { return f, nil }); err != nil {
				return nil, err
			}
		}
		return nil, s.Refusal(problems)
	}
	if p.active, err = s.Fetch(ctx, active); err != nil {
		return nil, err
	}
	if p.components, err = s.components(ctx); err != nil {
		return nil, err
	}
	keys := &ownerKeys{}
	if slices.ContainsFunc(p.next.Entries, func(e fleetconfig.Entry) bool { return e.Secret != nil }) {
		if keys, err = s.ownerKeys(); err != nil {
			return nil, err
		}
	}
	p.differences, p.history = configfile.Compare(EntriesOf(p.active), p.next.Entries), &history{}
	if !sameDocument(p.active, p.next) && (p.active != nil || len(p.differences) > 0) {
		if p.history, err = s.readHistory(ctx, p.active, p.next); err != nil {
			return nil, err
		}
		if p.active != nil && len(keys.files) > 0 { // otherwise sealing fails, and states why
			p.unsealable = p.next.OmitUnsealable(keys.has, p.history.earlier...)
		}
	}
	p.Changes, p.Restarts = changesOf(p.differences), append([]string{}, s.v.Roster.Names(p.affected(p.active, robots))...)
	if p.active != nil {
		p.compareRobots(robots)
	}
	p.Pending = len(p.Changes)+len(p.Joined)+len(p.Modified)+len(p.Left) > 0
	if overwrite && f.BasedOn < p.merge.latest.Counter {
		p.Warnings = append(p.Warnings, fmt.Sprintf("%s is not based on version %s, so --overwrite undoes the changes that were made elsewhere", s.Path, p.merge.latest.Version))
	}
	p.Warnings = append(p.Warnings, slices.Concat(p.merge.after.Misread(nil), configfile.Unexpanded(p.differences))...)
	if len(p.unsealable) > 0 {
		p.Warnings = append(p.Warnings, p.describeUnsealable()+"; "+sealElsewhere)
	}
	if s.draft == nil {
		p.Warnings = append(p.Warnings, slices.Concat(p.removals(), s.unusedScopes(p.next.Entries, p.components), s.unsealed(p.next.Entries, keys), s.exposed(p.active, p.next))...)
	} else { // its user is concerned only with the change
		var changed []fleetconfig.Entry
		for _, d := range p.differences {
			changed = append(changed, *cmp.Or(d.New, d.Old))
		}
		p.Warnings = append(p.Warnings, slices.Concat(s.unusedScopes(changed, p.components), s.overriddenLocally(ctx, p))...)
	}
	p.Warnings = append(p.Warnings, slices.Concat(s.ineffective(p), s.describeFormer(former))...)
	return p, nil
}

// sealElsewhere is the next step if this laptop cannot seal a secret for a robot.
const sealElsewhere = "an owner who can decrypt them must run: starling secret seal && starling config apply"

func (p *proposal) describeUnsealable() string {
	return fmt.Sprintf("cannot seal the secrets for %s, because no owner key on this machine can decrypt them", human.JoinFirst(p.unsealable, MaxNames, ", "))
}

// sameDocument reports whether two documents have the same entries and robots. The first may be nil.
func sameDocument(a, b *fleetconfig.Document) bool {
	return a != nil && len(configfile.Compare(a.Entries, b.Entries)) == 0 && slices.EqualFunc(a.Robots, b.Robots, sameRobot)
}

// EntriesOf returns the entries of a document, which may be nil.
func EntriesOf(doc *fleetconfig.Document) []fleetconfig.Entry {
	if doc == nil {
		return nil
	}
	return doc.Entries
}

// affected returns the robots on which a program gets other values than from an earlier document.
func (p *proposal) affected(from *fleetconfig.Document, robots []member.Member) (set member.Set) {
	for _, c := range fleetconfig.Changes(from, p.next, robots) {
		if p.components.mayHave(c.Robot, c.Component) {
			set = set.With(int(c.Robot))
		}
	}
	return set
}

// compareRobots fills in Joined, Modified, Left and robotChanges.
func (p *proposal) compareRobots(robots []member.Member) {
	find := func(doc *fleetconfig.Document, r fleetconfig.Robot) int {
		return slices.IndexFunc(doc.Robots, func(o fleetconfig.Robot) bool { return o.Key == r.Key })
	}
	for _, r := range p.next.Robots {
		if i := find(p.active, r); i < 0 {
			p.Joined = append(p.Joined, r.Name)
		} else if !sameRobot(p.active.Robots[i], r) {
			p.Modified = append(p.Modified, r.Name)
		}
	}
	for _, r := range p.active.Robots {
		if find(p.next, r) < 0 {
			p.Left = append(p.Left, r.Name)
		}
	}
	for _, m := range robots {
		if name := string(m.ID); slices.Contains(p.Joined, name) || slices.Contains(p.Modified, name) {
			p.robotChanges = append(p.robotChanges, changesFor(p.active, p.next, m)...)
		}
	}
}

// changesFor returns the values that change on one robot, with that robot as their scope.
func changesFor(from, to *fleetconfig.Document, m member.Member) (all []Change) {
	for _, d := range fleetconfig.Changes(from, to, []member.Member{m}) {
		c := changesOf([]fleetconfig.Change{d})[0]
		c.Robot, c.Labels, c.Component = string(m.ID), nil, d.Component
		all = append(all, c)
	}
	return all
}

func sameRobot(a, b fleetconfig.Robot) bool {
	return a.Name == b.Name && a.Key == b.Key && maps.Equal(a.Labels, b.Labels)
}

// removals warns about removed values, which are easy to overlook in a long table.
func (p *proposal) removals() []string {
	var names []string
	for _, c := range p.Changes {
		if c.Action == Removed {
			names = append(names, c.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("this REMOVES %s that the swarm has: %s", human.Count(len(names), "value"),
		joinNames(names))}
}

func (p *proposal) print(c *cli.Env) {
	if c.Show != nil {
		p.show(c)
		return
	}
	switch {
	case !p.Pending && p.Active == "":
		c.Print("Nothing to change: %s has no values, and the swarm has no configuration", p.File)
	case !p.Pending:
		c.Print("Nothing to change: %s equals the active version %s", p.File, p.Active)
	case p.Active == "":
		c.Print("Changes in %s:", p.File)
	default:
		c.Print("Changes in %s since the active version %s:", p.File, p.Active)
	}
	if len(p.Changes) > 0 {
		PrintChanges(c, p.Changes)
	}
	list := func(label string, robots []string) {
		if len(robots) > 0 {
			c.Print("%s %s: %s", label, human.Count(len(robots), "robot"), human.JoinFirst(robots, MaxNames, " "))
		}
	}
	list("Adds", p.Joined)
	list("Updates the name or labels of", p.Modified)
	if len(p.robotChanges) > 0 {
		c.Print("Values that change on these robots:")
		PrintChanges(c, p.robotChanges)
	}
	list("Drops", p.Left)
	if list("Restarts programs on", p.Restarts); p.Pending && len(p.Restarts) == 0 {
		c.Print("No program restarts")
	}
	for _, w := range p.Warnings {
		cli.PrintWarning(c, w)
	}
}

// robotComponents lists the components with programs that each robot has reported.
type robotComponents map[member.Index][]string

func (s *Source) components(ctx context.Context) (robotComponents, error) {
	all, err := s.v.Client.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	out := robotComponents{}
	for _, n := range all.Nodes {
		for _, r := range n.Reports {
			if !n.Revoked && r.Component != fleetconfig.Component && r.Component != manifest.AgentComponent {
				out[n.Index] = append(out[n.Index], r.Component)
			}
		}
	}
	return out, nil
}

// mayHave reports whether a robot has a component, or has not reported its components.
func (all robotComponents) mayHave(robot member.Index, component string) bool {
	return component == "" || len(all[robot]) == 0 || slices.Contains(all[robot], component)
}

// unusedScopes warns about the labels and components of entries that no robot has. They are no
// error, because such robots may join later.
func (s *Source) unusedScopes(entries []fleetconfig.Entry, components robotComponents) (warnings []string) {
	reported := slices.Compact(slices.Sorted(slices.Values(slices.Concat(slices.Collect(maps.Values(components))...))))
	robots := s.v.Roster.Robots()
	for _, e := range entries {
		matches := func(m member.Member) bool {
			return !slices.ContainsFunc(slices.Collect(maps.Keys(e.Labels)), func(key string) bool { return m.Labels[key] != e.Labels[key] })
		}
		if len(e.Labels) > 0 && !slices.ContainsFunc(robots, matches) {
			warnings = append(warnings, fmt.Sprintf("no robot has the label %s (labels in use: %s)", human.FormatLabels(e.Labels), s.v.Swarm().LabelsInUse()))
		}
		if e.Component != "" && len(reported) > 0 && !slices.Contains(reported, e.Component) {
			warnings = append(warnings, fmt.Sprintf("no robot reports the component %s (components in use: %s)", e.Component, strings.Join(reported, ", ")))
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(warnings)))
}

// unsealed warns about the secrets that are not encrypted for exactly the current owners.
func (s *Source) unsealed(entries []fleetconfig.Entry, keys *ownerKeys) []string {
	var names []string
	next := "run: " + s.Command("secret seal")
	for _, e := range entries {
		if e.Secret != nil && !configfile.RecipientsOf(e.Secret).Are(s.v.Trust.Owner().Keys) && !slices.Contains(names, e.Name) {
			if names = append(names, e.Name); !keys.has(e.Secret) {
				next = "this machine can keep them, but cannot give them to other robots; to change that, " + sealElsewhere
			}
		}
	}
	if len(names) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("the owners' keys have changed since the encryption of %s (%s); %s", human.Count(len(names), "secret"), joinNames(names), next)}
}

// exposed warns about the secrets of next that robots outside the swarm have received.
func (s *Source) exposed(active, next *fleetconfig.Document) (warnings []string) {
	for _, stale := range active.Review(s.v.Roster) {
		e := stale.Entry
		kept := slices.ContainsFunc(next.Entries, func(n fleetconfig.Entry) bool { return n.Secret != nil && n.Secret.ID == e.Secret.ID })
		if len(stale.Exposed) > 0 && kept {
			warnings = append(warnings, fmt.Sprintf("the secret %s is known to a revoked or replaced robot (%s); change it at its issuer, then enter the new value with starling secret set",
				e.Name, human.JoinFirst(stale.Exposed, MaxNames, ", ")))
		}
	}
	return slices.Compact(warnings)
}
