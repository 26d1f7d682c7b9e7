package planflags

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/yamlfile"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/node/api"
)

// A plan can be stored in a YAML file next to the code, with the plan's flags as keys. The command
// line overrides the file, and the file overrides a preset.

// IsFile reports whether path names a YAML file with flags, rather than a signed plan.
func IsFile(path string) bool {
	ext := filepath.Ext(strings.TrimSuffix(strings.ToLower(path), ".txt")) // Windows may append a hidden .txt
	return ext == ".yaml" || ext == ".yml"
}

// LoadFile sets flags from the plan file at path. Flags that were given on the command line keep
// their values.
func (k *Flags) LoadFile(path string) error {
	if path == "" || k.lines != nil { // no file, or already read
		return nil
	}
	data, err := bounded.ReadFile(path, "a plan file", yamlfile.MaxBytes)
	if err != nil {
		return fmt.Errorf("read the plan file: %w", err)
	}
	if strings.TrimSpace(string(human.Text(data))) == "" { // as a failed export or copy leaves it
		return problem.New(api.Usage, "restore the file, or omit --plan to use the default plan", "the plan file %s is empty", path)
	}
	all, err := yamlfile.Pairs(path, data)
	if err != nil {
		return problem.New(api.Usage, "correct the file", "%v", err)
	}
	may := Names()
	f := k.Cmd.Flags()
	k.lines, k.noKeys = map[string]string{}, len(all) == 0
	seen := map[string]int{}
	for _, s := range all {
		line := fmt.Sprintf("%s:%d", path, s.Line)
		flag := f.Lookup(strings.ReplaceAll(human.Word(s.Key), "_", "-"))
		if flag == nil || !may[flag.Name] {
			hint := ""
			if near := human.Nearest(s.Key, slices.Collect(maps.Keys(may))); may[near] {
				hint = "; did you mean " + near + "?"
			}
			return problem.New(api.Usage, "to create a plan file with all keys, run: starling rollout plan --write FILE.yaml", "%s: unknown key %q%s", line, s.Key, hint)
		}
		if first := seen[flag.Name]; first > 0 {
			return problem.New(api.Usage, "remove one of the two lines", "%s: %s appears twice, first on line %d", line, flag.Name, first)
		}
		if seen[flag.Name] = s.Line; flag.Changed {
			continue
		}
		values := s.Values
		if flag.Value.Type() != "stringArray" {
			if err := checkList(flag.Name, values); err != nil {
				return problem.New(api.Usage, "correct the file", "%s: %s: %v", line, s.Key, err)
			}
			values = []string{strings.Join(values, ",")}
		}
		k.lines[flag.Name] = line
		for _, v := range values {
			if is, ok := human.Bool(v); flag.Value.Type() == "bool" {
				if !ok {
					return problem.New(api.Usage, "correct the file", "%s: %s %q: expected true or false", line, s.Key, v)
				}
				v = fmt.Sprint(is)
			}
			if err := f.Set(flag.Name, v); err != nil {
				return problem.New(api.Usage, "correct the file", "%s: %s", line, err)
			}
		}
	}
	return nil
}

// warnOfNoKeys warns if the plan file sets nothing. Such a file is valid, because WriteFile without
// flags writes only comments.
func (k *Flags) warnOfNoKeys(c *cli.Env) {
	if k.noKeys {
		c.Warn("the plan file %s sets no keys, so the defaults apply; a line that starts with # is a comment", k.File)
	}
}

// checkList checks a list in a plan file. The list's items are joined with commas to form a flag
// value, and checkList returns an error if that would change their meaning. For example, an empty
// "only" list would select all robots, and [2, 5%] would become "2,5%", which is read as 2.5%.
func checkList(flag string, items []string) error {
	if flag == "only" && len(items) == 0 {
		return errors.New("the list selects no robots: add robots, or remove the line to include all robots")
	}
	if isNames := flag == "only" || flag == "together" || flag == "canary" && !isShare(strings.Join(items, ",")); isNames {
		if len(items) > 1 && slices.ContainsFunc(items, func(item string) bool { return strings.TrimSpace(item) == "" }) {
			return errors.New("the list has an empty item")
		}
		return nil
	}
	for i := 1; i < len(items); i++ {
		if decimalComma.MatchString(items[i-1] + "," + items[i]) {
			return fmt.Errorf("%q and %q are separate items: give each a unit, or use a decimal point", items[i-1], items[i])
		}
	}
	return nil
}

var decimalComma = regexp.MustCompile(`(^|=)[-+]?\d+,\d`)

// Names returns a map whose keys are the names of a plan's flags. A value is true if a plan file
// may set that flag.
func Names() map[string]bool {
	cmd := &cobra.Command{}
	(&Flags{}).Define(cmd)
	out := map[string]bool{}
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		out[f.Name] = f.Name != "component" && f.Name != "reason" && f.Name != "allow-blocked" && f.Name != "replace" && f.Name != "now"
	})
	return out
}

// planText formats the flags as a plan file. Flags that were not set appear as comments with their
// default values.
func (k *Flags) planText() string {
	var out strings.Builder
	out.WriteString("# Rollout plan. Usage: starling ship PATH --version V --plan THIS-FILE\n# Flags on the command line override this file. Settings that are commented out show their defaults.\n")
	may := Names()
	k.Cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !may[f.Name] {
			return
		}
		_, usage := pflag.UnquoteUsage(f)
		fmt.Fprintf(&out, "\n# %s\n", usage)
		mark := "#"
		if f.Changed {
			mark = ""
		}
		fmt.Fprintf(&out, "%s%s: %s\n", mark, f.Name, planValue(f))
	})
	return out.String()
}

var wholeNumber = regexp.MustCompile(`^(0|[1-9][0-9]*)$`)

// planValue formats a flag's value as YAML.
func planValue(f *pflag.Flag) string {
	if list, ok := f.Value.(pflag.SliceValue); ok {
		return yamlfile.QuoteList(list.GetSlice())
	}
	value := f.Value.String()
	words := strings.ReplaceAll(value, ",", " ") // a comma needs no quotes outside brackets
	if f.Value.Type() == "bool" || wholeNumber.MatchString(value) || yamlfile.Quote(words) == words {
		return value
	}
	return yamlfile.Quote(value)
}

// WriteFile saves the flags as a file for --plan.
func WriteFile(c *cli.Env, k *Flags, path string) error {
	if !IsFile(path) {
		return problem.Usage(fmt.Sprintf("invalid --write %q: expected a file name that ends in .yaml", path))
	}
	p, err := k.Plan(time.Now())
	if err != nil {
		return err
	}
	k.warnOfNoKeys(c)
	if w := p.Window.Warning(); w != "" {
		c.Warn("%s", w)
	}
	if !safefile.Missing(path) {
		return problem.New(api.Refused, "choose another file name, or remove the file", "%s already exists", path)
	}
	if err := safefile.Write(path, []byte(k.planText()), 0o644); err != nil {
		return err
	}
	c.Note("Wrote %s. To use it, run: starling ship PATH --version V --plan %s", path, human.ShellQuote(path))
	return nil
}
