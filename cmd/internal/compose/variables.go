package compose

import (
	"cmp"
	"regexp"
	"strings"
)

var (
	// variable is $NAME, ${NAME}, ${NAME:-default} or ${NAME:?complaint}, the last two also without the colon.
	variable = regexp.MustCompile(`\$(\w+)|\$\{(\w+)(?::?-([^{}]*)|:?\?[^{}]*)?\}`)
	// assignment is a line of .env, whose value may be quoted.
	assignment = regexp.MustCompile(`(?m)^[ \t]*(?:export[ \t]+)?(\w+)[ \t]*=[ \t]*(?:"([^"]*)"|'([^']*)'|(.*?)(?:[ \t]#.*)?$)`)
)

// expand puts in the variables that the release knows itself, by .env or by a default. The others stay: they
// are the robot's.
func (f *file) expand(text string) string {
	known := map[string]string{}
	for _, m := range assignment.FindAllStringSubmatch(f.dotEnv, -1) {
		known[m[1]] = cmp.Or(m[2], m[3], strings.TrimSpace(m[4]))
	}
	for range 3 { // a value or a default may name another
		text = variable.ReplaceAllStringFunc(text, func(ref string) string {
			m := variable.FindStringSubmatch(ref)
			switch name := m[1] + m[2]; {
			case name == "PWD" || name == "STARLING_SLOT":
				return "."
			case strings.HasPrefix(name, "STARLING_"):
				return "$" + name
			default:
				return cmp.Or(known[name], m[3], ref)
			}
		})
	}
	return text
}
