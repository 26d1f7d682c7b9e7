package compose

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/compose-spec/compose-go/v2/format"
	"github.com/compose-spec/compose-go/v2/interpolation"
	"github.com/compose-spec/compose-go/v2/template"
	"github.com/compose-spec/compose-go/v2/tree"
	"github.com/compose-spec/compose-go/v2/types"
)

const (
	// onRobot prefixes a path on the robot. The result looks absolute, so that the loader neither
	// joins it to this machine's directory nor expands ~.
	onRobot = "/\x01"
	// written is the key under which a mount, port or device keeps its short syntax. The loader
	// merges them by their long syntax.
	written = "x-written"
	// writtenSource and afterSource are the two parts of written for a mount of a local file.
	writtenSource, afterSource = "x-source", "x-after-source"
	// maxReferences bounds the variables in one value; compose-go's time for them is quadratic.
	maxReferences = 1000
)

// An interpolator replaces compose-go's variable interpolation with one that keeps variable
// references, so that robots can resolve them. The compose-go loader calls substitute for each
// string. It then calls the conversion function that is registered for the string's YAML path, if
// there is one.
type interpolator struct {
	vars   *variables
	inputs *inputs
	dir    string           // directory of the top-level compose file
	scope  template.Mapping // the variables of the file that is being loaded
}

func (in *interpolator) substitute(text string, scope template.Mapping) (string, error) {
	if strings.Contains(text, mark) {
		return "", errors.New("the value contains a NUL character")
	}
	if strings.Count(text, "${") > maxReferences {
		return "", fmt.Errorf("the value has more than %d variables", maxReferences)
	}
	if _, err := template.Substitute(text, func(string) (string, bool) { return "x", true }); err != nil {
		return "", err // a syntax error
	}
	in.scope = scope
	return in.vars.withDefaults(strings.ReplaceAll(text, "$", mark), scope), nil
}

func (in *interpolator) casts() map[tree.Path]interpolation.Cast {
	all := map[tree.Path]interpolation.Cast{}
	add := func(cast interpolation.Cast, prefix, paths string) {
		for path := range strings.FieldsSeq(paths) {
			all[tree.Path(prefix+path)] = cast
		}
	}
	const service = "services.*."
	add(in.input, "", "include.[] include.[].path include.[].path.[] services.*.extends.file")
	add(in.input, "include.[].", "env_file env_file.[] project_directory")
	// These values become map keys or are restricted to keywords, so they must be resolved now.
	add(in.constant, service, "extends extends.service depends_on.[] depends_on.*.condition "+
		"networks.[] pull_policy cgroup gpus volumes.[].type volumes.[].bind.selinux")
	add(in.boolean, "", "volumes.*.external networks.*.external secrets.*.external configs.*.external")
	add(in.boolean, service, "depends_on.*.required env_file.[].required")
	add(in.path, "", "configs.*.file secrets.*.file")
	add(in.path, service, "env_file env_file.[] env_file.[].path label_file label_file.[]")
	add(in.source, service, "volumes.[].source")
	add(in.volumeDevice, "", "volumes.*.driver_opts.device")
	add(in.mount, service, "volumes.[]")
	add(in.port, service, "ports.[]")
	add(in.device, service, "devices.[]")
	add(in.environment, service, "environment.[]")
	add(ulimit, service, "ulimits.*")
	return all
}

func (in *interpolator) constant(text string) (any, error) { return in.vars.resolve(text) }

func (in *interpolator) boolean(text string) (any, error) {
	text, err := in.vars.resolve(text)
	switch strings.ToLower(text) {
	case "true", "yes", "y", "on":
		return true, nil
	case "false", "no", "n", "off":
		return false, nil
	}
	return nil, cmp.Or(err, fmt.Errorf("expected true or false, got %q", text))
}

// ulimit converts a limit to the long syntax, in which the loader accepts strings.
func ulimit(text string) (any, error) { return object{"soft": text, "hard": text}, nil }

// mergeKey returns the value that the loader compares to remove duplicate entries. If the entry's
// text refers to variables, mergeKey returns the text as written, because variables that are equal
// here may differ on a robot. Otherwise it returns the preview argument. Robots remove duplicates
// again after they resolve the variables.
func mergeKey(text, preview string) string {
	if strings.Contains(text, mark) {
		return text
	}
	return preview
}

// input resolves the path of a file that the loader is about to read.
func (in *interpolator) input(text string) (any, error) {
	path, err := in.vars.resolve(fromProject(in.vars.fix(text), in.dir))
	if err != nil {
		return nil, err
	}
	return path, in.inputs.check(path)
}

// fromProject replaces a leading ${PWD} or ${STARLING_SLOT} by the project's directory.
func fromProject(path, dir string) string {
	for _, name := range []string{"PWD", "STARLING_SLOT"} {
		if rest, ok := strings.CutPrefix(path, reference{name: name}.String()); ok {
			return dir + rest
		}
	}
	return path
}

// isLocal reports whether a path is relative to the project directory. preview is the path after
// variables.preview has substituted the values known at build time.
func isLocal(preview string) bool {
	return preview != "" && !strings.ContainsAny(fromProject(preview, ".")[:1], "/~"+mark)
}

// path handles a file path in the project. If the file is part of the project, it resolves the
// path's variables. Otherwise the file is on the robot, and the path is returned unresolved, with
// the prefix onRobot.
func (in *interpolator) path(text string) (any, error) {
	if !isLocal(in.vars.preview(text)) {
		return onRobot + text, nil
	}
	return fromProject(in.vars.fix(text), in.dir), nil
}

// source is like interpolator.path, but handles the source of a mount in long syntax. A bare word
// may name a volume or an image, so it stays unresolved until the mount's type is known.
func (in *interpolator) source(text string) (any, error) {
	if preview := in.vars.preview(text); isLocal(preview) && !strings.ContainsAny(text+preview, "/.") &&
		!strings.HasPrefix(preview, mark) {
		return text, nil
	}
	return in.path(text)
}

func (in *interpolator) volumeDevice(text string) (any, error) {
	if strings.HasPrefix(fromProject(in.vars.preview(text), "."), ".") {
		return nil, errors.New("a volume is kept across releases, so it cannot be bound to a directory " +
			"of the project: use ${STARLING_DATA}, an absolute path or a bind mount")
	}
	return onRobot + text, nil
}

func (in *interpolator) mount(text string) (any, error) {
	preview := fromProject(in.vars.preview(text), ".")
	if preview == "" || strings.HasPrefix(preview, ":") { // .env leaves the source to robots
		preview = mark + preview
	}
	m, err := format.ParseVolume(strings.ReplaceAll(preview, mark, "/$"))
	if err != nil {
		return nil, err
	}
	source, rest := cutColon(text)
	target, _ := cutColon(rest)
	out := object{"type": m.Type, "target": mergeKey(cmp.Or(target, source), m.Target), "read_only": m.ReadOnly}
	if !strings.HasPrefix(m.Source, ".") {
		out["source"], out[written] = onRobot+source, text
		return out, nil
	}
	if strings.Contains(in.vars.preview(source), ":") { // one variable holds source and target
		source, rest = cutColon(in.vars.fix(text))
	}
	out["source"], out[writtenSource], out[afterSource] = fromProject(in.vars.preview(source), in.dir), source, rest
	return out, nil
}

// cutColon splits text at the first colon that is outside any variable reference. In text,
// references start with the constant mark instead of $.
func cutColon(text string) (before, after string) {
	for i := 0; i < len(text); i++ {
		if text[i] == ':' {
			return text[:i], text[i+1:]
		}
		if strings.HasPrefix(text[i:], mark+"{") {
			i += max(closingBrace(text[i:]), 0)
		}
	}
	return text, ""
}

func (in *interpolator) port(text string) (any, error) {
	ports, err := types.ParsePortConfig(text)
	if err != nil || len(ports) != 1 { // a variable, a range, or an error that validate reports
		return object{"target": text, written: text}, nil
	}
	p := ports[0]
	return object{"target": int(p.Target), "published": p.Published, "protocol": p.Protocol,
		"host_ip": cmp.Or(p.HostIP, "0.0.0.0"), written: text}, nil
}

func (in *interpolator) device(text string) (any, error) {
	source, rest := cutColon(text)
	target, _ := cutColon(rest)
	return object{"source": source, "target": cmp.Or(target, source, text), written: text}, nil
}

// environment handles an environment entry that has only a name. If the variable is known at build
// time, the entry is rewritten to NAME=${NAME}. Without this rewrite, the loader would insert the
// build-time value, and robots could not override it.
func (in *interpolator) environment(text string) (any, error) {
	if _, known := in.scope(text); known {
		text += "=" + in.vars.withDefaults(reference{name: text}.String(), in.scope)
	}
	return text, nil
}
