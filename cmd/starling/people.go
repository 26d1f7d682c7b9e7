package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/api"
)

// A keyRole is what a key counts for, in the words of people.
type keyRole struct {
	name, countsFor string
	keys            func(*trust.Keyring) *envelope.Keys
}

const (
	ownerRole    = trust.RoleOwner
	operatorRole = trust.RoleOperator
	unfreezeRole = "unfreeze"
)

// keyRoles are all of them. Operators hold the last three, too, and others may.
var keyRoles = []keyRole{
	{ownerRole, "which software may run, and whose keys count", func(k *trust.Keyring) *envelope.Keys { return &k.Owner }},
	{operatorRole, "rollouts, invites, members", func(k *trust.Keyring) *envelope.Keys { return &envelope.Keys{Keys: k.Operator, Threshold: 1} }},
	{"freeze", "freezing updates", func(k *trust.Keyring) *envelope.Keys { return &k.Roles.Estop }},
	{unfreezeRole, "letting them go on", func(k *trust.Keyring) *envelope.Keys { return &k.Roles.EstopClear }},
	{"report", "results of simulations and bench tests", func(k *trust.Keyring) *envelope.Keys { return &k.Roles.Report }},
}

func keyRoleNamed(name string) (keyRole, error) {
	var names []string
	for _, r := range keyRoles {
		if names = append(names, r.name); r.name == name {
			return r, nil
		}
	}
	return keyRole{}, problem(api.Usage, "starling key ls", "%q is no role: want one of %s", name, strings.Join(names, ", "))
}

// people are the keys of a swarm by who holds them. Its methods change them, or say why not.
type people struct{ trust.Keyring }

// peopleOf names the keys that starling init has made after its node. roster may be nil.
func peopleOf(set *trust.Set, roster *member.Roster) *people {
	p := &people{set.Keyring()}
	founder := "operator"
	if roster != nil && roster.Members[0].Role == member.Operator {
		founder = string(roster.Members[0].ID)
	}
	if len(p.Holders) == 0 && len(p.Owner.Keys) == 1 && len(p.Operator) == 1 {
		p.Holders[p.Owner.Keys[0]], p.Holders[p.Operator[0]] = founder, founder
	}
	return p
}

// name is who holds a key, or else its beginning, by which commands take it too.
func (p *people) name(k envelope.Key) string { return cmp.Or(p.Holders[k], k.Short()) }

func (p *people) names(keys []envelope.Key) (all []string) {
	for _, k := range keys {
		all = append(all, p.name(k))
	}
	slices.Sort(all)
	return all
}

// find is the key that somebody holds among these.
func (p *people) find(keys []envelope.Key, name string) (envelope.Key, bool) {
	i := slices.IndexFunc(keys, func(k envelope.Key) bool { return p.name(k) == name })
	if i < 0 {
		return envelope.Key{}, false
	}
	return keys[i], true
}

// places are where a role's keys stand: an operator's in each delegated role, too.
func (p *people) places(r keyRole) []*envelope.Keys {
	if r.name == operatorRole {
		return p.Delegated()
	}
	return []*envelope.Keys{r.keys(&p.Keyring)}
}

func (p *people) add(r keyRole, name string, key envelope.Key) error {
	if err := personName(name); err != nil {
		return err
	}
	keys := r.keys(&p.Keyring).Keys
	holder, known := p.Holders[key]
	switch _, has := p.find(keys, name); {
	case has:
		return problem(api.Refused, fmt.Sprintf("for another key: starling key rm %s %s, and this again", r.name, name), "%s has a key for role %s already", name, r.name)
	case known && holder != name:
		return problem(api.Refused, "ask "+name+" for the line again", "key %s is that of %s", key.Short(), holder)
	case known && !p.counts(key):
		return problem(api.Refused, "it takes a new one: starling key new "+r.name, "key %s was taken out before, and never counts again", key.Short())
	case r.name == ownerRole && p.counts(key), r.name != ownerRole && slices.Contains(p.Owner.Keys, key):
		return problem(api.Refused, "on that laptop: starling key new "+r.name, "an owner's key counts for nothing else: an operator's is open while the agent runs")
	}
	for _, place := range p.places(r) {
		if slices.Contains(place.Keys, key) {
			continue
		}
		if len(place.Keys) == envelope.MaxSignatures {
			return problem(api.Refused, "starling key ls; take somebody out first", "a role has at most %d people", envelope.MaxSignatures)
		}
		place.Keys, place.Threshold = append(place.Keys, key), max(1, place.Threshold)
	}
	if p.Holders[key] = name; r.name == operatorRole {
		p.Operator = append(p.Operator, key)
	}
	return nil
}

// counts reports whether a key has any role.
func (p *people) counts(key envelope.Key) bool {
	return slices.ContainsFunc(keyRoles, func(r keyRole) bool { return slices.Contains(r.keys(&p.Keyring).Keys, key) })
}

func (p *people) remove(r keyRole, name string) error {
	keys := r.keys(&p.Keyring).Keys
	key, ok := p.find(keys, name)
	if !ok {
		return problem(api.Usage, "starling key ls", "%s has no key for role %s; these have: %s", name, r.name, strings.Join(p.names(keys), ", "))
	}
	is := func(k envelope.Key) bool { return k == key }
	for _, place := range p.places(r) {
		place.Keys = slices.DeleteFunc(place.Keys, is)
	}
	if r.name == operatorRole {
		p.Operator = slices.DeleteFunc(p.Operator, is)
	}
	for _, r := range keyRoles {
		switch left := r.keys(&p.Keyring); {
		case len(left.Keys) == 0:
			return problem(api.Refused, "give it to somebody else first: starling help key add", "%s is the last with a key for role %s", name, r.name)
		case uint(len(left.Keys)) < left.Threshold:
			return problem(api.Refused, fmt.Sprintf("give it to somebody else first, or: starling key threshold %s %d-of-%d", r.name, len(left.Keys), len(left.Keys)+1),
				"role %s wants %d signatures, and without %s only %d could sign", r.name, left.Threshold, name, len(left.Keys))
		}
	}
	return nil
}

func personName(name string) error {
	if !manifest.ValidName(name) {
		return usageError(fmt.Sprintf("name %q: want 1 to 32 of a-z 0-9 . - _", name))
	}
	return nil
}

// keyText is a public key for people to carry: four more digits find their slips.
func keyText(k envelope.Key) string { return k.String() + manifest.Sum(k[:]).String()[:4] }

// keyArg reads a keyText, or a key as JSON has it.
func keyArg(text string) (k envelope.Key, err error) {
	text = strings.ToLower(text)
	bare := text[:min(len(text), 2*len(k))]
	if k.UnmarshalText([]byte(bare)) != nil || k.IsZero() || text != bare && text != keyText(k) {
		return k, problem(api.Usage, "copy the whole line that was printed on the other laptop", "%q is no key: a digit is wrong or missing", text)
	}
	return k, nil
}

// changeLines say all that a change does to the keys and releases of before.
func changeLines(before *people, c trust.Change) (lines []string) {
	after := &people{c.Keyring}
	for _, l := range c.Releases {
		lines = append(lines, fmt.Sprintf("release %s %s (%s) may run", l.Component, l.Ref.Version, l.Ref.Digest))
	}
	operators := keyLines(before, after, operatorRole, keyRoles[1].keys(&before.Keyring), keyRoles[1].keys(&after.Keyring), nil)
	lines = append(append(lines, keyLines(before, after, ownerRole, &before.Owner, &after.Owner, nil)...), operators...)
	was, is := before.Delegated(), after.Delegated()
	for i, role := range []string{"plan", "members", "start", "report", "freeze", unfreezeRole} {
		// What an operator gains or loses as such is said already.
		lines = append(lines, keyLines(before, after, role, was[i], is[i], func(k envelope.Key) bool {
			return slices.Contains(before.Operator, k) != slices.Contains(after.Operator, k) && slices.Contains(is[i].Keys, k) == slices.Contains(after.Operator, k)
		})...)
	}
	var renamed []string
	for k, name := range before.Holders {
		if after.Holders[k] != name {
			renamed = append(renamed, fmt.Sprintf("key %s of %s is called that of %s", k.Short(), name, after.name(k)))
		}
	}
	slices.Sort(renamed)
	return append(lines, renamed...)
}

// keyLines say how one role changes, but for keys that are told elsewhere.
func keyLines(before, after *people, role string, was, is *envelope.Keys, told func(envelope.Key) bool) (lines []string) {
	for _, k := range was.Keys {
		if !slices.Contains(is.Keys, k) && (told == nil || !told(k)) {
			lines = append(lines, fmt.Sprintf("%s: key %s of %s counts no more", role, k.Short(), before.name(k)))
		}
	}
	for _, k := range is.Keys {
		if !slices.Contains(was.Keys, k) && (told == nil || !told(k)) {
			lines = append(lines, fmt.Sprintf("%s: key %s of %s counts", role, k.Short(), after.name(k)))
		}
	}
	if was.Threshold != is.Threshold {
		lines = append(lines, fmt.Sprintf("%s: %d of %d must sign", role, is.Threshold, len(is.Keys)))
	}
	return lines
}
