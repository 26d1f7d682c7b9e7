// Package flagrules corrects two defaults of pflag: it reads 010 as octal, and it silently keeps
// only the last value of a repeated flag.
package flagrules

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/spf13/pflag"

	"github.com/starling-swarm/starling/artifacts/human"
)

// An Action is the handling of a flag that is repeated with a different value.
type Action int

const (
	// Replace uses the later value and warns. Scripts rely on it to override their defaults.
	Replace Action = iota
	// Join combines both values into a comma-separated list.
	Join
	// Refuse is a usage error.
	Refuse
	// Pass passes each value to a flag that accumulates values itself.
	Pass
)

// A Rule selects the Action for the values of a repeated flag.
type Rule func(earlier, later string) Action

// Always returns a Rule that selects the given action regardless of the flag's values.
func Always(a Action) Rule { return func(_, _ string) Action { return a } }

// Apply changes how the flags in set are parsed. Integers are always parsed as decimal, and a
// repeated flag is handled by its entry in rules. For a flag without a rule, the later value
// replaces the earlier value, and the function warn is called. Slice and boolean flags are left
// unchanged.
func Apply(set *pflag.FlagSet, rules map[string]Rule, warn func(string)) {
	set.VisitAll(func(f *pflag.Flag) {
		switch f.Value.(type) {
		case *value, pflag.SliceValue:
			return
		}
		if f.Value.Type() != "bool" {
			f.Value = &value{Value: f.Value, flag: f, rule: rules[f.Name], warn: warn}
		}
	})
}

type value struct {
	pflag.Value
	flag    *pflag.Flag
	rule    Rule
	warn    func(string)
	earlier string
}

func (v *value) Set(text string) error {
	if v.flag.Changed && v.earlier != "" {
		if text == v.earlier {
			return nil
		}
		action := Replace
		if v.rule != nil {
			action = v.rule(v.earlier, text)
		}
		switch action {
		case Replace:
			v.warn(Replaced(v.flag.Name, v.earlier, text))
		case Join:
			text = strings.TrimSuffix(v.earlier+","+text, ",")
		case Refuse:
			return fmt.Errorf("already set to %q: specify --%s only once", v.earlier, v.flag.Name)
		}
	}
	v.earlier = text
	if want, integer := integerTypes[v.Type()]; integer {
		if v.Value.Set(leadingZeros.ReplaceAllString(human.Trim(text), "$1$2")) != nil {
			return fmt.Errorf("expected a number%s, in digits only", want)
		}
		return nil
	}
	return v.Value.Set(text)
}

// RequireValue makes f reject an empty value, as from an unset shell variable. f may be nil.
func RequireValue(f *pflag.Flag) {
	if f != nil {
		f.Value = required{f.Value}
	}
}

type required struct{ pflag.Value }

func (v required) Set(text string) error {
	if strings.TrimSpace(text) == "" {
		return errors.New("the value is empty: specify a value, or omit the flag")
	}
	return v.Value.Set(text)
}

// Replaced returns the warning for a flag whose later value overrides an earlier one.
func Replaced(name, earlier, later string) string {
	return fmt.Sprintf("--%s is given more than once: %q replaces %q", name, later, earlier)
}

var (
	// leadingZeros matches the zeros to strip. It keeps 0x, which is unambiguous, and makes 0o10
	// invalid.
	leadingZeros = regexp.MustCompile(`^([+-]?)0[0_]*([\doO])`)
	// integerTypes describes the range of each integer type in use.
	integerTypes = map[string]string{
		"int": "", "uint16": " from 0 to 65535", "uint32": " from 0 to 4294967295", "uint64": " of 0 or more",
	}
)
