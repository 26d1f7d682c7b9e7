package scenario

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A Pick is a selector for machines. Its text forms are:
//
//	cart-3 base-1            by name; cart selects the whole group
//	robots, base, operator   by kind; all selects every machine
//	model=quad site=north    by model or another label; group=cart selects a group
//	leader, followers, voters, canaries, cohort, phase=armed, running=1.1
//	                         by run-time state
//	3, random 3, 25%         a random sample of the robots
//	random 25% of model=quad, majority of voters
//	robots but leader        with exclusions
//
// Several terms select their union. The zero Pick selects nothing.
type Pick struct {
	// Amount is the size of the random sample from the matching machines. Nil selects all of them.
	Amount *Amount
	Of     []Term // machines must match one of these terms
	But    []Term // and none of these
}

// A Term is one word of a Pick. If Value is empty, Key is a name or one of the keywords below.
type Term struct{ Key, Value string }

// The keywords of a Term.
const (
	All, Robots, Bases, Operators                  = "all", "robots", "base", "operator"
	Leader, Followers, TheVoters, Canaries, Opened = "leader", "followers", "voters", "canaries", "cohort"
)

// The reserved keys of key=value terms. Any other key is a label.
const (
	keyModel, keyGroup, keyPhase, keyRunning = "model", "group", "phase", "running"
)

var (
	staticWords  = []string{All, Robots, Bases, Operators}
	runtimeWords = []string{Leader, Followers, TheVoters, Canaries, Opened}
	grammar      = []string{"random", "of", "but", "majority"}
)

// valuePattern matches the value of a key=value term.
var valuePattern = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._/+:@-]{0,63}$`)

// reserved reports whether name is a keyword, which cannot name a machine.
func reserved(name string) bool {
	return slices.Contains(staticWords, name) || slices.Contains(runtimeWords, name) || slices.Contains(grammar, name)
}

// String returns the text form of t.
func (t Term) String() string {
	if t.Value != "" {
		return t.Key + "=" + t.Value
	}
	return t.Key
}

// Truth reports whether t depends on run-time state, such as which machine is the leader.
func (t Term) Truth() bool {
	if t.Value != "" {
		return t.Key == keyPhase || t.Key == keyRunning
	}
	return slices.Contains(runtimeWords, t.Key)
}

// Truth reports whether p depends on run-time state.
func (p Pick) Truth() bool {
	return slices.ContainsFunc(p.Of, Term.Truth) || slices.ContainsFunc(p.But, Term.Truth)
}

// Named returns a Pick that selects the named machines.
func Named(names ...string) Pick {
	return Pick{Of: lists.Map(names, func(name string) Term { return Term{Key: name} })}
}

// IsZero reports whether p is unset. A pick that matches no machine is not zero.
func (p Pick) IsZero() bool { return p.Amount == nil && len(p.Of) == 0 && len(p.But) == 0 }

var errPick = errors.New("expected names, kinds, label=value or an amount (3, 25%, majority), optionally with \"of\" and \"but\"")

// UnmarshalText parses a pick.
func (p *Pick) UnmarshalText(text []byte) error {
	*p = Pick{}
	words := strings.Fields(string(text))
	if len(words) == 0 {
		return fmt.Errorf("empty selector: %w", errPick)
	}
	drawn := words[0] == "random"
	if drawn {
		words = words[1:]
	}
	var a Amount
	if len(words) > 0 && (words[0] == "majority" || words[0][0] >= '0' && words[0][0] <= '9') {
		if err := a.UnmarshalText([]byte(words[0])); err != nil {
			return err
		}
		p.Amount, words = &a, words[1:]
		if len(words) > 0 && words[0] == "of" {
			if words = words[1:]; len(words) == 0 {
				return fmt.Errorf("%q: nothing follows \"of\": %w", text, errPick)
			}
		} else if len(words) > 0 && words[0] != "but" {
			return fmt.Errorf("%q: expected \"of\" or \"but\" after the amount, found %q", text, words[0])
		}
	} else if drawn {
		return fmt.Errorf("%q: \"random\" needs an amount, as in random 3 or random 25%% of voters", text)
	}
	return p.parseTerms(string(text), words)
}

// parseTerms parses the terms of a pick, which are the words after its amount (such as "3" or
// "25%").
func (p *Pick) parseTerms(text string, words []string) error {
	to := &p.Of
	for i, w := range words {
		if w == "but" {
			if to == &p.But || i+1 == len(words) {
				return fmt.Errorf("%q: nothing follows \"but\": %w", text, errPick)
			}
			to = &p.But
			continue
		}
		key, value, is := strings.Cut(w, "=")
		t := Term{Key: key, Value: value}
		if slices.Contains(grammar, w) || (is && value == "") {
			return fmt.Errorf("%q: unexpected %q: %w", text, w, errPick)
		}
		if err := t.check(); err != nil {
			return fmt.Errorf("%q: %w", text, err)
		}
		*to = append(*to, t)
	}
	if len(p.Of) == 0 {
		p.Of = []Term{{Key: Robots}}
	}
	return nil
}

func (t Term) check() error {
	switch {
	case !manifest.ValidName(t.Key) || (t.Value == "" && slices.Contains(grammar, t.Key)) || (t.Value != "" && !valuePattern.MatchString(t.Value)):
		return fmt.Errorf("%q is not a name, a kind of machine or label=value", t)
	case t.Value == "" && (t.Key == keyModel || t.Key == keyPhase || t.Key == keyGroup || t.Key == keyRunning):
		return fmt.Errorf("%s= what?", t.Key)
	case t.Key == keyPhase && !slices.Contains(robotPhases, t.Value) && t.Value != "idle":
		return fmt.Errorf("unknown phase %q: expected one of idle, %s", t.Value, strings.Join(robotPhases, ", "))
	}
	return nil
}

// Check returns an error if p is invalid regardless of the scenario.
func (p Pick) Check() error {
	if p.IsZero() {
		return nil // required picks are checked where they are used
	}
	if p.Amount != nil {
		if err := p.Amount.Check(); err != nil {
			return err
		}
		if *p.Amount == (Amount{}) {
			return errors.New("the amount must be greater than 0")
		}
	}
	if len(p.Of) == 0 {
		return errPick
	}
	for _, t := range slices.Concat(p.Of, p.But) {
		if err := t.check(); err != nil {
			return err
		}
	}
	return nil
}

// String returns the text form that UnmarshalText parses.
func (p Pick) String() string {
	var words []string
	all := len(p.Of) == 1 && p.Of[0] == Term{Key: Robots}
	if p.Amount != nil {
		a, err := p.Amount.MarshalText()
		if err != nil {
			return err.Error()
		}
		if !p.Amount.Majority {
			words = append(words, "random")
		}
		if words = append(words, string(a)); !all {
			words = append(words, "of")
		}
	}
	if p.Amount == nil || !all {
		words = append(words, lists.Map(p.Of, Term.String)...)
	}
	if len(p.But) > 0 {
		words = append(append(words, "but"), lists.Map(p.But, Term.String)...)
	}
	return strings.Join(words, " ")
}

// MarshalText returns the same text as String.
func (p Pick) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// Choose returns the names of the machines that p selects, without duplicates. The function given
// as who must return the machines that match a term, in a deterministic order. If p has an amount,
// Choose takes a random sample that is seeded by draw, and returns the names in the order sampled.
// Otherwise the names follow the order of the terms.
func (p Pick) Choose(draw uint64, who func(Term) []string) []string {
	var list []string
	seen := map[string]bool{}
	for _, t := range p.But {
		for _, name := range who(t) {
			seen[name] = true
		}
	}
	for _, t := range p.Of {
		for _, name := range who(t) {
			if !seen[name] {
				seen[name] = true
				list = append(list, name)
			}
		}
	}
	if p.Amount == nil {
		return list
	}
	r := rand.New(rand.NewPCG(draw, uint64(len(list))))
	r.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list[:p.Amount.Of(len(list))]
}
