package keystore

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/api"
)

// Role is a role that a key can have.
type Role struct {
	Name, Purpose string
	Keys          func(*trust.Keyring) *envelope.Keys
}

const unfreezeRole = "unfreeze"

// ReleaseRole is the role of keys that sign releases but cannot change the owners or operators.
const ReleaseRole = "release"

// Roles lists all roles. Every operator also has the freeze, unfreeze and report roles, which can
// be granted to other people too.
var Roles = []Role{
	{trust.RoleOwner, "releases and key changes", func(k *trust.Keyring) *envelope.Keys { return &k.Owner }},
	{trust.RoleOperator, "rollouts, invites, members", func(k *trust.Keyring) *envelope.Keys { return &envelope.Keys{Keys: k.Operator, Threshold: 1} }},
	{"freeze", "freezing updates", func(k *trust.Keyring) *envelope.Keys { return &k.Roles.Estop }},
	{unfreezeRole, "clearing a freeze", func(k *trust.Keyring) *envelope.Keys { return &k.Roles.EstopClear }},
	{"report", "results of simulations and bench tests", func(k *trust.Keyring) *envelope.Keys { return &k.Roles.Report }},
	{ReleaseRole, "releases", func(k *trust.Keyring) *envelope.Keys { return &envelope.Keys{Keys: k.Release, Threshold: 1} }},
}

// RoleNamed returns the role with a name.
func RoleNamed(name string) (Role, error) {
	var names []string
	for _, r := range Roles {
		if names = append(names, r.Name); r.Name == name {
			return r, nil
		}
	}
	return Role{}, problem.New(api.Usage, "starling key ls", "invalid role %q: expected one of %s", name, strings.Join(names, ", "))
}

// People are the keys of a swarm and their holders. Its methods validate each change.
type People struct{ trust.Keyring }

// PeopleOf returns the keys in set and the names of their holders. A swarm's initial owner and
// operator keys have no recorded holder, so they get the name of the node that created the swarm.
// roster may be nil.
func PeopleOf(set *trust.Set, roster *member.Roster) *People {
	p := &People{set.Keyring()}
	founder := "operator"
	if roster != nil && roster.Members[0].Role == member.Operator {
		founder = string(roster.Members[0].ID)
	}
	if len(p.Holders) == 0 && len(p.Owner.Keys) == 1 && len(p.Operator) == 1 {
		p.Holders[p.Owner.Keys[0]], p.Holders[p.Operator[0]] = founder, founder
	}
	return p
}

// Name returns the name of a key's holder. If the holder is unknown, it returns the key's short
// form, which commands accept in place of a name.
func (p *People) Name(k envelope.Key) string { return cmp.Or(p.Holders[k], k.Short()) }

// describeKey names a key in a list of changes. It includes the fingerprint, which signers must
// compare before they approve the change.
func (p *People) describeKey(k envelope.Key) string {
	if name := p.Holders[k]; name != "" {
		return fmt.Sprintf("%s's key (fingerprint %s)", name, k.Short())
	}
	return "key " + k.Short()
}

// Names returns the sorted names of the keys' holders.
func (p *People) Names(keys []envelope.Key) []string {
	return slices.Sorted(slices.Values(lists.Map(keys, p.Name)))
}

// Find searches the given keys for the key that belongs to the named person.
func (p *People) Find(keys []envelope.Key, name string) (envelope.Key, bool) {
	return lists.Find(keys, func(k envelope.Key) bool { return p.Name(k) == name })
}

// keySets returns the key sets that hold a role's keys. An operator's key is in every delegated
// role.
func (p *People) keySets(r Role) []*envelope.Keys {
	if r.Name == trust.RoleOperator {
		return p.Delegated()
	}
	return []*envelope.Keys{r.Keys(&p.Keyring)}
}

// newKeyCommand returns the command that generates a key for the role r.
func newKeyCommand(r Role) string {
	switch r.Name {
	case trust.RoleOwner:
		return "starling key new owner"
	case ReleaseRole:
		return "ssh-keygen -t ed25519 -f FILE"
	}
	return "starling key new operator"
}

// Add grants the role r to key, which belongs to the person called name.
func (p *People) Add(r Role, name string, key envelope.Key) error {
	if err := CheckName(name); err != nil {
		return err
	}
	keys := r.Keys(&p.Keyring).Keys
	holder, known := p.Holders[key]
	switch _, has := p.Find(keys, name); {
	case has:
		return problem.New(api.Refused, fmt.Sprintf("to use a different key, first run: starling key rm %s %s", r.Name, name), "%s already has a key for role %s", name, r.Name)
	case known && holder != name:
		return problem.New(api.Refused, "ask "+name+" to send the public key again", "key %s belongs to %s", key.Short(), holder)
	case known && !p.HasRole(key):
		return problem.New(api.Refused, "generate a new key: "+newKeyCommand(r), "key %s was revoked and cannot be added again", key.Short())
	case r.Name == trust.RoleOwner && p.HasRole(key), r.Name != trust.RoleOwner && slices.Contains(p.Owner.Keys, key):
		return problem.New(api.Refused, "generate a separate key on that person's laptop: "+newKeyCommand(r), "an owner key cannot have any other role, because operator keys stay decrypted while the agent runs")
	case r.Name == ReleaseRole && p.HasRole(key), slices.Contains(p.Release, key):
		return problem.New(api.Refused, "use a separate key for each role", "a release key cannot have any other role")
	case r.Name == ReleaseRole && p.Owner.Threshold > 1:
		return problem.New(api.Refused, "let the job ship releases that the owners have signed, or make its key one of the owners: starling key add owner "+name+" KEY",
			"cannot add a release key: each release requires the signatures of %d owners", p.Owner.Threshold)
	}
	for _, place := range p.keySets(r) {
		if slices.Contains(place.Keys, key) {
			continue
		}
		if len(place.Keys) == envelope.MaxSignatures {
			return problem.New(api.Refused, "to add this person, first remove someone else from the role. To see who has the role, run: starling key ls", "a role can have at most %d people", envelope.MaxSignatures)
		}
		place.Keys, place.Threshold = append(place.Keys, key), max(1, place.Threshold)
	}
	if p.Holders[key] = name; r.Name == trust.RoleOperator {
		p.Operator = append(p.Operator, key)
	}
	if r.Name == ReleaseRole {
		p.Release = append(p.Release, key)
	}
	return nil
}

// AddJob authorizes the operator key of a CI job. The key may publish releases and control
// rollouts. It gets none of an operator's other roles.
func (p *People) AddJob(name string, key envelope.Key) error {
	roles := p.Roles // Add only appends, so this copy keeps the present keys
	if err := p.Add(Roles[1], name, key); err != nil {
		return err
	}
	roles.Plan = p.Roles.Plan
	p.Roles = roles
	return nil
}

// AddReleaseKey grants the role release to key, unless name already has the role with that key.
func (p *People) AddReleaseKey(name string, key envelope.Key) error {
	if has, _ := p.Find(p.Release, name); has == key {
		return nil
	}
	return p.AddTo(ReleaseRole, name, key)
}

// AddTo is like Add, for the role with the given name.
func (p *People) AddTo(role, name string, key envelope.Key) error {
	r, err := RoleNamed(role)
	if err != nil {
		return err
	}
	return p.Add(r, name, key)
}

// IsJob reports whether key has exactly the roles that AddJob grants.
func (p *People) IsJob(key envelope.Key) bool {
	return slices.Contains(p.Operator, key) && !slices.ContainsFunc(p.Delegated(), func(role *envelope.Keys) bool {
		return slices.Contains(role.Keys, key) != (role == &p.Roles.Plan)
	})
}

// HasRole reports whether a key has any role.
func (p *People) HasRole(key envelope.Key) bool {
	return slices.ContainsFunc(Roles, func(r Role) bool { return slices.Contains(r.Keys(&p.Keyring).Keys, key) })
}

// Remove removes a person from a role.
func (p *People) Remove(r Role, name string) error {
	keys := r.Keys(&p.Keyring).Keys
	key, ok := p.Find(keys, name)
	if !ok {
		return problem.New(api.Usage, "starling key ls", "%s has no key for role %s (current holders: %s)", name, r.Name, strings.Join(p.Names(keys), ", "))
	}
	is := func(k envelope.Key) bool { return k == key }
	for _, place := range p.keySets(r) {
		place.Keys = slices.DeleteFunc(slices.Clone(place.Keys), is)
	}
	if r.Name == trust.RoleOperator {
		p.Operator = slices.DeleteFunc(p.Operator, is)
	}
	if r.Name == ReleaseRole {
		p.Release = slices.DeleteFunc(slices.Clone(p.Release), is)
	}
	for _, r := range Roles {
		switch left := r.Keys(&p.Keyring); {
		case r.Name == ReleaseRole: // it may have no keys
		case len(left.Keys) == 0:
			return problem.New(api.Refused, "grant the role to another person first; see: starling help key add", "cannot remove %s, the only holder of role %s", name, r.Name)
		case uint(len(left.Keys)) < left.Threshold:
			return problem.New(api.Refused, fmt.Sprintf("grant the role to another person first, or lower the threshold: starling key threshold %s %d-of-%d", r.Name, len(left.Keys), len(left.Keys)+1),
				"role %s requires %d signatures, but without %s only %d of its keys would remain", r.Name, left.Threshold, name, len(left.Keys))
		}
	}
	return nil
}

// RolesOf returns the roles for which the named person has a key.
func (p *People) RolesOf(name string) []Role {
	return lists.Filter(Roles, func(r Role) bool {
		_, has := p.Find(r.Keys(&p.Keyring).Keys, name)
		return has
	})
}

// CheckName returns an error if name is not valid for a person.
func CheckName(name string) error {
	if !manifest.ValidName(name) {
		return problem.Usage(fmt.Sprintf("invalid name %q: expected 1 to 32 characters from a-z, 0-9, \".\", \"-\" and \"_\"", name))
	}
	return nil
}

// FormatKey returns a public key with a four-digit checksum, for people to copy.
func FormatKey(k envelope.Key) string { return k.String() + manifest.Sum(k[:]).String()[:4] }

// FormatKeyFor is like FormatKey, and appends the ID of the only swarm that may authorize the key. If that
// ID is empty, any swarm may.
func FormatKeyFor(k envelope.Key, swarm string) string {
	return strings.TrimSuffix(FormatKey(k)+"@"+swarm, "@")
}

// FormatSecondKey is like FormatKeyFor, with a hyphen in the middle. Scripts take the only long hexadecimal
// number in the output of "operator join" for the operator key, so the owner key must look different.
func FormatSecondKey(k envelope.Key, swarm string) string {
	text := FormatKeyFor(k, swarm)
	return text[:len(k)] + "-" + text[len(k):]
}

// keyWithSwarm matches the results of FormatKeyFor and FormatSecondKey.
var keyWithSwarm = regexp.MustCompile(`^([0-9A-Fa-f]{30,})-?([0-9A-Fa-f]{30,})@(\S+)$`)

// A GivenKey is a public key that a person has sent.
type GivenKey struct {
	key   envelope.Key
	swarm string // empty if the text names none
}

// ParseGivenKey parses the result of FormatKeyFor, or anything that ParseKey accepts.
func ParseGivenKey(text string) (g GivenKey, err error) {
	if m := keyWithSwarm.FindStringSubmatch(text); m != nil {
		text, g.swarm = m[1]+m[2], m[3]
	}
	g.key, err = ParseKey(text)
	return g, err
}

// For returns the key, or an error if it was created for another swarm. The zero GivenKey has the zero key.
func (g GivenKey) For(swarm string) (envelope.Key, error) {
	if g.swarm != "" && g.swarm != swarm {
		return envelope.Key{}, problem.New(api.Refused, "select that swarm with --swarm "+human.ShellQuote(g.swarm),
			"nothing was changed: key %s was created for swarm %s, but this is swarm %s", g.key.Short(), g.swarm, swarm)
	}
	return g.key, nil
}

// ParseKey parses the result of FormatKey, or a key without a checksum. text may also be an OpenSSH
// public key, or the path of a public key file.
func ParseKey(text string) (k envelope.Key, err error) {
	if strings.ContainsAny(text, " ./") || !safefile.Missing(text) {
		return parseForeignKey(text)
	}
	text = strings.ToLower(text)
	bare := text[:min(len(text), 2*len(k))]
	if k.UnmarshalText([]byte(bare)) != nil || k.IsZero() || text != bare && text != FormatKey(k) {
		return k, problem.New(api.Usage, "copy the complete command that was printed on the other laptop", "invalid key %q: a digit is wrong or missing", text)
	}
	return k, nil
}

// DescribeChange lists everything that a change does to keys and releases, one line each.
func DescribeChange(before *People, c trust.Change) (lines []string) {
	after := &People{c.Keyring}
	for _, l := range c.Releases {
		lines = append(lines, fmt.Sprintf("authorize release %s %s (%s)", l.Component, l.Ref.Version, l.Ref.Digest))
	}
	if c.RenewRoot {
		lines = append(lines, "renew the owner-signed trust metadata for a year")
	}
	lines = append(lines, describeRemovals(slices.DeleteFunc(slices.Clone(c.Remove), func(l trust.Listed) bool {
		return slices.ContainsFunc(c.Withdraw, func(w trust.Listed) bool { return w.Ref == l.Ref })
	}))...)
	for _, l := range c.Withdraw {
		lines = append(lines, fmt.Sprintf("withdraw release %s %s (%s)", l.Component, l.Ref.Version, l.Ref.Digest.Short()))
	}
	for _, component := range slices.Sorted(maps.Keys(c.Counters)) {
		lines = append(lines, fmt.Sprintf("free the release counters of %s above %d", component, c.Counters[component]))
	}
	if c.ForgetVersions {
		lines = append(lines, "free the version names of removed releases")
	}
	operators := keyLines(before, after, trust.RoleOperator, Roles[1].Keys(&before.Keyring), Roles[1].Keys(&after.Keyring), nil)
	lines = append(append(lines, keyLines(before, after, trust.RoleOwner, &before.Owner, &after.Owner, nil)...), operators...)
	lines = append(lines, keyLines(before, after, ReleaseRole, &envelope.Keys{Keys: before.Release}, &envelope.Keys{Keys: after.Release}, nil)...)
	was, is := before.Delegated(), after.Delegated()
	for i, role := range []string{"plan", "members", "bootstrap", "report", "freeze", unfreezeRole} {
		// Skip changes that follow from adding or removing an operator, which are listed above.
		lines = append(lines, keyLines(before, after, role, was[i], is[i], func(k envelope.Key) bool {
			return slices.Contains(before.Operator, k) != slices.Contains(after.Operator, k) && slices.Contains(is[i].Keys, k) == slices.Contains(after.Operator, k)
		})...)
	}
	var renamed []string
	for k, name := range before.Holders {
		if after.Holders[k] != name {
			renamed = append(renamed, fmt.Sprintf("rename the holder of key %s from %s to %s", k.Short(), name, after.Name(k)))
		}
	}
	slices.Sort(renamed)
	return slices.Concat(lines, renamed, retirementLines(before, after))
}

// retirementLines describes the changes of the retired keys, apart from those that an ordinary removal implies.
func retirementLines(before, after *People) (lines []string) {
	implied := after.Keyring
	implied.Retired = before.Retired
	implied.RecordRemovals(before.Keyring, false)
	for k := range before.Retired {
		if after.Retired[k] == "" {
			lines = append(lines, "treat "+before.describeKey(k)+", which was removed earlier, as stolen")
		}
	}
	for k, r := range after.Retired {
		if implied.Retired[k] != r {
			lines = append(lines, "keep the revocations and rollbacks of "+after.describeKey(k)+" in force")
		}
	}
	slices.Sort(lines)
	return lines
}

// describeRemovals returns one line for each component of the given releases, which must be sorted.
func describeRemovals(all []trust.Listed) (lines []string) {
	for len(all) > 0 {
		n := slices.IndexFunc(all, func(l trust.Listed) bool { return l.Component != all[0].Component })
		if n < 0 {
			n = len(all)
		}
		lines = append(lines, fmt.Sprintf("remove %s of %s from the list (oldest: %s, newest: %s)", human.Count(n, "unused release"), all[0].Component, all[0].Ref.Version, all[n-1].Ref.Version))
		all = all[n:]
	}
	return lines
}

// keyLines describes how the keys of one role have changed. The parameters was and is hold the old
// and the new keys. If the function skip is not nil, keys for which it returns true are omitted.
func keyLines(before, after *People, role string, was, is *envelope.Keys, skip func(envelope.Key) bool) (lines []string) {
	for _, k := range was.Keys {
		if !slices.Contains(is.Keys, k) && (skip == nil || !skip(k)) {
			lines = append(lines, fmt.Sprintf("role %s: remove %s", role, before.describeKey(k)))
		}
	}
	for _, k := range is.Keys {
		if !slices.Contains(was.Keys, k) && (skip == nil || !skip(k)) {
			line := fmt.Sprintf("role %s: add %s", role, after.describeKey(k))
			if role == trust.RoleOperator && after.IsJob(k) {
				line += ", for rollouts only"
			}
			lines = append(lines, line)
		}
	}
	if was.Threshold != is.Threshold {
		lines = append(lines, fmt.Sprintf("role %s: require %d of %d signatures", role, is.Threshold, len(is.Keys)))
	}
	return lines
}

// RestoreRoles undoes the changes that a thief with a release key may have made to the roles. The list
// of operators is sound, because it is part of the root. saved is an earlier state of the keys, or p
// itself. jobs names the holders that the member list marks as CI jobs, and own is a person's operator key.
//
// The roles that only operators have are rebuilt. In the other roles, operators regain what they have
// in saved, and a key that is not an operator's stays only if saved has it too.
func (p *People) RestoreRoles(saved *People, jobs []string, own envelope.Key) {
	maps.Copy(p.Holders, saved.Holders)
	maps.DeleteFunc(p.Retired, func(k envelope.Key, r trust.Retirement) bool { return saved.Retired[k] != r })
	persons := slices.DeleteFunc(slices.Clone(p.Operator), func(k envelope.Key) bool {
		known := p
		if slices.Contains(saved.Operator, k) {
			known = saved
		}
		return k != own && (known.IsJob(k) || slices.Contains(jobs, p.Holders[k]))
	})
	p.Roles.Plan = envelope.Keys{Keys: slices.Clone(p.Operator), Threshold: 1}
	p.Roles.Roster = envelope.Keys{Keys: slices.Clone(persons), Threshold: 1}
	p.Roles.Genesis = envelope.Keys{Keys: slices.Clone(persons), Threshold: 1}
	was := []envelope.Keys{saved.Roles.Report, saved.Roles.Estop, saved.Roles.EstopClear}
	for i, role := range []*envelope.Keys{&p.Roles.Report, &p.Roles.Estop, &p.Roles.EstopClear} {
		keys := slices.DeleteFunc(slices.Clone(role.Keys), func(k envelope.Key) bool {
			return slices.Contains(p.Operator, k) || !slices.Contains(was[i].Keys, k)
		})
		for _, k := range persons {
			if slices.Contains(role.Keys, k) || slices.Contains(was[i].Keys, k) || !slices.Contains(saved.Operator, k) {
				keys = append(keys, k)
			}
		}
		if len(keys) == 0 {
			keys = slices.Clone(persons)
		}
		*role = envelope.Keys{Keys: keys, Threshold: max(1, min(was[i].Threshold, uint(len(keys))))}
	}
}
