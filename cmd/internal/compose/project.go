package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/sirupsen/logrus"
)

// init silences compose-go, which logs warnings about obsolete syntax and unset variables. Unset
// variables are normal here, because robots set them.
func init() { logrus.SetOutput(io.Discard) }

// An object is a YAML mapping.
type object = map[string]any

// as returns v if it has type T, and otherwise the zero value.
func as[T any](v any) T {
	t, _ := v.(T)
	return t
}

// objects iterates over a mapping of mappings in the order of its keys.
func objects(v any) iter.Seq2[string, object] {
	return func(yield func(string, object) bool) {
		all := as[object](v)
		for _, key := range slices.Sorted(maps.Keys(all)) {
			if !yield(key, as[object](all[key])) {
				return
			}
		}
	}
}

// A project is the merged model of all compose files, without the services of inactive profiles. In
// its strings, the constant mark replaces the $ of each variable reference.
type project struct {
	model  object
	dir    string
	name   string // the name that Docker gives the project on this machine
	vars   *variables
	report *report
}

func (p *project) services() iter.Seq2[string, object] { return objects(p.model["services"]) }

func load(ctx context.Context, src Source, r *report) (*project, error) {
	path, err := filepath.Abs(src.Path)
	if err != nil {
		return nil, err
	}
	p := &project{dir: filepath.Dir(path), report: r}
	if p.vars, err = readVariables(p.dir, src.Env); err != nil {
		return nil, err
	}
	in := &inputs{report: r, dirs: []string{p.dir}, known: p.vars.values}
	files := in.topLevel(path, p.vars)
	for _, file := range files {
		if err := in.check(file); err != nil {
			return nil, err
		}
	}
	const projectName = "COMPOSE_PROJECT_NAME"
	p.name, p.vars.values[projectName] = p.vars.values[projectName], reference{name: projectName}.String()
	if err := guard(func() error { return p.merge(ctx, files, in) }); err != nil {
		return nil, errors.New(strings.ReplaceAll(err.Error(), p.dir+"/", "")) // external text: compose-go
	}
	p.name = cmp.Or(p.name, p.vars.preview(as[string](p.model["name"])), filepath.Base(p.dir))
	p.name = loader.NormalizeProjectName(p.name)
	p.vars.values[projectName] = p.name
	return p, p.selectServices()
}

func (p *project) merge(ctx context.Context, files []string, in *inputs) (err error) {
	details := types.ConfigDetails{
		WorkingDir: p.dir, ConfigFiles: types.ToConfigFiles(files), Environment: maps.Clone(p.vars.values),
	}
	keep := &interpolator{vars: p.vars, inputs: in, dir: p.dir}
	p.model, err = loader.LoadModelWithContext(ctx, details, func(o *loader.Options) {
		o.SetProjectName("starling", true)
		o.SkipNormalization, o.SkipDefaultValues, o.MaxNodeVisits = true, true, maxValues
		o.Interpolate.Substitute, o.Interpolate.TypeCastMapping = keep.substitute, keep.casts()
	})
	return err
}

// guard runs a function that calls compose-go, and cleans up the resulting error. It also recovers
// from panics, because compose-go reads some values before it has checked their types.
func guard(call func() error) (err error) {
	defer func() {
		if recover() != nil {
			err = errors.New("a key has a value of the wrong type, such as a list in place of a " +
				"mapping: check the keys \"services\", \"include\" and \"extends\"")
		}
	}()
	if err := call(); err != nil {
		return errors.New(loaderNoise.Replace(err.Error()))
	}
	return nil
}

var loaderNoise = strings.NewReplacer(mark, "$", onRobot, "", "error while interpolating ", "",
	" false schema", " is not a known key", "construct errors: line 1: ", "",
	"failed to cast to expected type: ", "", "decoding failed due to the following error(s):\n\n", "")

// selectServices removes the services of inactive profiles, and the resources that only those
// services use.
func (p *project) selectServices() error {
	services := as[object](p.model["services"])
	if len(services) > maxServices {
		return fmt.Errorf("the project has %d services; the limit is %d", len(services), maxServices)
	}
	var off []string
	for name, s := range p.services() {
		if !p.active(as[[]any](s["profiles"])) {
			off = append(off, name)
			delete(services, name)
		}
		delete(s, "profiles")
	}
	const activate = "to activate a profile, set COMPOSE_PROFILES in .env"
	if len(services) == 0 {
		return errors.New("the project has no services to start; " + activate)
	}
	if len(off) > 0 {
		p.report.warn(strings.Join(off, ", "), "excluded from the release: not in an active profile", activate)
	}
	for name, s := range p.services() {
		for other, dependency := range objects(s["depends_on"]) {
			if services[other] == nil && dependency["required"] == false {
				delete(as[object](s["depends_on"]), other)
			} else if slices.Contains(off, other) {
				return fmt.Errorf("service %s depends on %s, whose profile is not active; %s", name, other, activate)
			}
		}
	}
	p.removeUnused()
	return nil
}

func (p *project) active(profiles []any) bool {
	if len(profiles) == 0 {
		return true
	}
	for on := range strings.SplitSeq(p.vars.fix(reference{"COMPOSE_PROFILES", "-", ""}.String()), ",") {
		on = strings.TrimSpace(on)
		if on == "*" || slices.ContainsFunc(profiles, func(v any) bool { return p.vars.fix(as[string](v)) == on }) {
			return true
		}
	}
	return false
}

// removeUnused removes networks, configs and secrets that no service uses, as compose up does. In
// particular, a secret that is needed only to build an image must not travel to robots.
func (p *project) removeUnused() {
	for _, kind := range []string{"networks", "configs", "secrets"} {
		used := map[string]bool{}
		for _, s := range p.services() {
			for name := range as[object](s[kind]) {
				used[name] = true
			}
			for _, item := range as[[]any](s[kind]) {
				use := as[object](item)
				use["source"] = p.vars.fix(as[string](use["source"]))
				used[as[string](use["source"])] = true
			}
			if kind == "networks" && len(as[object](s[kind])) == 0 {
				used["default"] = true
			}
		}
		maps.DeleteFunc(as[object](p.model[kind]), func(name string, _ any) bool { return !used[name] })
	}
}
