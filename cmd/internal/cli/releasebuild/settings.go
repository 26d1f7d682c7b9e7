package releasebuild

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/yamlfile"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/operator"
)

// settingsIn returns the path of the settings file in dir, or "" if there is none.
func settingsIn(dir string) string {
	for _, name := range operator.SettingsFiles {
		if _, err := os.Lstat(filepath.Join(dir, name)); err == nil {
			return filepath.Join(dir, name)
		}
	}
	return ""
}

// loadSettings reads a settings file into a variant. It does nothing if file is empty.
func loadSettings(v *bundle.VariantSpec, file string) error {
	if file == "" {
		return nil
	}
	data, err := bounded.ReadFile(file, "a settings file", yamlfile.MaxBytes)
	if err != nil {
		return problem.New(api.Usage, "specify a YAML file with --settings", "read the release's settings: %v", err)
	}
	s, err := config.ParseRelease(file, data)
	if err != nil {
		return problem.New(api.Usage, "correct the file", "%v", withoutErrConfig(err))
	}
	if err = checkDriverSupport(&s, v.Driver); err == nil {
		v.Settings, err = s.Encode()
	}
	if err == nil && s.Measure != nil {
		v.Measure, err = s.Measure.Encode()
	}
	if err == nil && s.Packages != nil {
		v.Packages, err = s.Packages.Encode()
	}
	if err != nil {
		return problem.New(api.Usage, "correct the file", "%s: %v", file, err)
	}
	return nil
}

// checkDriverSupport rejects settings that the driver would ignore.
func checkDriverSupport(s *manifest.Settings, driver string) error {
	switch {
	case s.Beside && driver != manifest.ContainerDriver:
		return errors.New("the setting \"beside\" (blue-green updates) requires --driver container: other drivers stop the old program before they start the new program")
	case s.StopSignal != "" && driver == "data":
		return errors.New("stop_signal has no effect with --driver data, which runs no program")
	case (s.Grace != 0 || s.RestoresData()) && driver == "data":
		return errors.New("grace and restore_data have no effect with --driver data, which runs no program")
	case s.Confines() && driver == manifest.ComposeDriver:
		return errors.New("with the compose driver, set the limits, user, groups and devices of each service in the compose file (mem_limit, cpus, pids_limit, user, group_add, devices)")
	case s.Confines() && driver != manifest.ContainerDriver && driver != bundle.DefaultDriver:
		return fmt.Errorf("the settings \"limits\", \"user\", \"groups\" and \"devices\" have no effect with driver %s, because the node does not start the program", driver)
	}
	return nil
}

// withoutErrConfig returns the faults in err without config.ErrConfig, whose text suggests robot.yaml.
func withoutErrConfig(err error) error {
	wrapper, ok := err.(interface{ Unwrap() []error })
	if !ok {
		return err
	}
	parts := slices.Clone(wrapper.Unwrap())
	if parts[0] == config.ErrConfig {
		return errors.Join(parts[1:]...)
	}
	for i := range parts {
		parts[i] = withoutErrConfig(parts[i])
	}
	return errors.Join(parts...)
}
