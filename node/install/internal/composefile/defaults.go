package composefile

import (
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/node/internal/machine/launchers"
)

// An Image is the part of an image's configuration that decides how its containers start and stop.
type Image struct {
	Env, Entrypoint, Cmd []string
	StopSignal           string
}

// StopSignalFor returns the stop signal for a container of the image, or "" if the engine's choice
// is right. configured is the signal in the settings. It takes precedence over the image's
// STOPSIGNAL. Without either, a ROS launcher gets SIGINT. The arguments entrypoint and command
// override those of the image unless they are empty.
func (i Image) StopSignalFor(configured string, entrypoint, command []string) string {
	if len(entrypoint) == 0 {
		if entrypoint = i.Entrypoint; len(command) == 0 {
			command = i.Cmd
		}
	}
	// An entrypoint script with any name may run the command.
	ros := launchers.NeedsSIGINT(slices.Concat(entrypoint, command), nil) || launchers.NeedsSIGINT(command, nil)
	if configured == "" && i.StopSignal == "" && ros {
		return "SIGINT"
	}
	return configured
}

// unsetDefaults returns the default variables that neither the image of the service s nor its env
// files set. The robot's value of such a variable replaces the default.
func (p *Project) unsetDefaults(s object, o Options) map[string]string {
	files, _ := p.envFiles(s) // resolveEnvironment reports the errors
	fromFiles, _ := p.readEnvFiles(files)
	unset := map[string]string{}
	for _, kv := range o.Defaults {
		name, value, _ := strings.Cut(kv, "=")
		_, inFile := fromFiles[name]
		inImage := slices.ContainsFunc(o.Images[as[string](s["image"])].Env, func(e string) bool { return strings.HasPrefix(e, name+"=") })
		if own, ok := p.env[name]; ok {
			value = own
		}
		if !inFile && !inImage {
			unset[name] = value
		}
	}
	return unset
}

// applyDefaults gives the service s the variables and the stop signal that it does not set itself.
func applyDefaults(s object, variables map[string]string, o Options) {
	for name, value := range variables {
		if env := child(s, "environment"); env[name] == nil {
			env[name] = value
		}
	}
	sig := o.Images[as[string](s["image"])].StopSignalFor(o.StopSignal, words(s["entrypoint"]), words(s["command"]))
	if sig != "" && s["stop_signal"] == nil {
		s["stop_signal"] = sig
	}
}

// words returns the words of a command, which is either a list or a string in shell syntax.
func words(command any) []string {
	if text, ok := command.(string); ok {
		return []string{"sh", "-c", text}
	}
	return lists.Map(as[[]any](command), func(word any) string { return fmt.Sprint(word) })
}
