package compose

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"
)

// maxGrace bounds stop_grace_period, which is how long a bad release can delay its rollback.
const maxGrace = time.Hour

var restartPolicy = regexp.MustCompile(`^(|no|always|unless-stopped|on-failure(:\d+)?)$`)

// validate loads the project with all of Docker's checks, as it would be loaded on a robot that
// defines no variables. Values that only a robot knows cannot be checked.
func (p *project) validate(ctx context.Context) (checked *types.Project, err error) {
	model := as[object](mapStrings(p.model, p.vars.preview))
	for _, s := range objects(model["services"]) {
		removeUnknown(s)
	}
	model = as[object](mapStrings(model, func(text string) string {
		return unmark(rewrite(text, func(reference) string { return "unknown" }))
	}))
	details := types.ConfigDetails{WorkingDir: p.dir, ConfigFiles: []types.ConfigFile{{Filename: "the project", Config: model}}}
	err = guard(func() (err error) {
		checked, err = loader.LoadWithContext(ctx, details, func(o *loader.Options) {
			o.SetProjectName("starling", true)
			o.SkipResolveEnvironment, o.SkipResolveLabels = true, true
		})
		return err
	})
	if err != nil {
		return nil, err
	}
	for _, name := range checked.ServiceNames() {
		if restart := checked.Services[name].Restart; !restartPolicy.MatchString(restart) { // never passed to an engine, so check it here
			return nil, fmt.Errorf("service %s: invalid restart policy %q: expected no, always, on-failure or unless-stopped", name, restart)
		}
	}
	if grace := longestGrace(checked); grace > maxGrace {
		return nil, fmt.Errorf("stop_grace_period %s is too long: the limit is 1h", grace)
	}
	return checked, nil
}

// removeUnknown removes the keys and list items whose values refer to unresolved variables.
func removeUnknown(o object) {
	for key, value := range o {
		switch value := value.(type) {
		case object:
			if key == "ulimits" && hasUnknown(value) { // soft and hard are valid only together
				delete(o, key)
			}
			removeUnknown(value)
		case []any:
			o[key] = slices.DeleteFunc(append([]any{}, value...), hasUnknown)
		default:
			if hasUnknown(value) {
				delete(o, key)
			}
		}
	}
}

func hasUnknown(v any) bool { return strings.Contains(fmt.Sprint(v), mark) }

func longestGrace(p *types.Project) (longest time.Duration) {
	for _, s := range p.Services {
		if s.StopGracePeriod != nil {
			longest = max(longest, time.Duration(*s.StopGracePeriod))
		}
	}
	return longest
}
