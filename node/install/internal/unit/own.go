package unit

import (
	"context"
	"os"
	"regexp"
	"strings"
)

// Own holds the settings that a unit has apart from Starling's files.
type Own struct {
	User      string   // empty for root
	Env       []string // as NAME=, without the values
	ExecStart string   // the words of the command, without quotes
}

// assignment matches the start of an assignment in an environment file, or in the property
// Environment.
var assignment = regexp.MustCompile(`(?:^|[\s"'])(\w+=)`)

// Own queries the unit's own settings.
func (u *Supervisor) Own(ctx context.Context) (own Own, err error) {
	out, err := u.Systemctl(ctx, "show", "--property=User,Environment,EnvironmentFiles,ExecStart", u.Name)
	for line := range strings.Lines(string(out)) { // a property with several values has one line for each
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		switch key {
		case "User":
			own.User = value
		case "ExecStart":
			_, argv, _ := strings.Cut(value, "argv[]=")
			own.ExecStart, _, _ = strings.Cut(argv, " ; ignore_errors=")
		case "EnvironmentFiles":
			file, _, _ := strings.Cut(value, " (ignore_errors=")
			if file == EnvironmentFile(u.Dir) || file == EnvironmentFile(u.SpareDir) {
				continue
			}
			text, _ := os.ReadFile(file) // it may be optional
			value = string(text)
			fallthrough
		case "Environment":
			for _, m := range assignment.FindAllStringSubmatch(value, -1) {
				own.Env = append(own.Env, m[1])
			}
		}
	}
	return own, err
}
