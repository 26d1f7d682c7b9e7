package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/daemon"
)

// Home returns the swarm directory. It uses the first of these that is available: --dir or --swarm,
// $STARLING_HOME, $STARLING_SWARM, the default swarm, the only swarm that this user operates, the
// directory of this machine's system service, and this user's only robot directory. --addr selects
// only the node's socket.
func (c *Env) Home() (swarmdir.Dir, error) {
	if c.Swarm != "" && c.Dir == "" {
		s, err := swarmdir.Find(c.Swarm)
		return s.Dir, err
	}
	if h := c.GivenHome(); h != "" {
		return h, nil
	}
	var entries []fs.DirEntry
	base, err := swarmdir.Base()
	if err == nil {
		entries, err = os.ReadDir(base)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		if h, ok := c.Machine.Home(); ok { // a service's user may have no readable home directory
			return h, nil
		}
		return "", err
	}
	var operated, all []string
	var lost error
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), ".") { // being created, or left by a killed command
			continue
		}
		if e.Type().IsRegular() { // such as builder.key
			continue
		}
		dir := filepath.Join(base, e.Name())
		file, err := swarmdir.Dir(dir).ConfigFile()
		if err != nil {
			if !safefile.Missing(swarmdir.Dir(dir).KeyFile(trust.RoleOperator)) {
				lost = err
			}
			continue
		}
		if all = append(all, dir); filepath.Base(file) == swarmdir.OperatorFile {
			operated = append(operated, dir)
		}
	}
	if len(operated) == 0 {
		if h, ok := c.Machine.Home(); ok {
			return h, nil
		}
		operated = all
	}
	switch len(operated) {
	case 1:
		return swarmdir.Dir(operated[0]), nil
	case 0:
		if lost != nil {
			return "", lost
		}
		return "", problem.New(api.Usage, "create a swarm (starling init NAME), join a swarm (starling join FILE), or select its directory with --dir", "no swarm found in %s", base)
	}
	hint := "select a swarm, for example with --dir " + human.ShellQuote(operated[0])
	if s, err := swarmdir.Find(filepath.Base(operated[0])); err == nil {
		hint = fmt.Sprintf("select a swarm, for example with --swarm %s, or set the default: starling swarm use %[1]s", human.ShellQuote(s.Name))
	}
	return "", problem.New(api.Usage, hint, "found %d swarms in %s", len(operated), base)
}

// GivenHome returns the directory that --dir or $STARLING_HOME names, or "".
func (c *Env) GivenHome() swarmdir.Dir {
	if c.Dir != "" {
		return swarmdir.Dir(c.Dir)
	}
	return swarmdir.Dir(os.Getenv("STARLING_HOME"))
}

// HomeFor returns the absolute path of the directory for a new swarm.
func (c *Env) HomeFor(name string) (swarmdir.Dir, error) {
	h := c.GivenHome()
	if h == "" {
		base, err := swarmdir.Base()
		if err != nil {
			return "", err
		}
		h = swarmdir.Dir(filepath.Join(base, name))
	}
	abs, err := filepath.Abs(string(h))
	return swarmdir.Dir(abs), err
}

// NewHome is like HomeFor, but fails if the directory exists.
func (c *Env) NewHome(name string) (swarmdir.Dir, error) {
	h, err := c.HomeFor(name)
	if err != nil {
		return "", err
	}
	abs := string(h)
	if _, err := os.Lstat(abs); err == nil {
		if half := swarmdir.Dir(abs); safefile.Missing(half.Path(swarmdir.OperatorFile)) && safefile.Missing(half.Path(swarmdir.RobotFile)) && !safefile.Missing(half.Path("keys")) {
			return "", problem.New(api.Refused, fmt.Sprintf("if the keys belong to a swarm, run: starling restore %s\nif they are unused, run: mv %[1]s %[1]s.old && %s", human.ShellQuote(abs), c.CommandLine),
				"%s already exists and contains keys, but no configuration", abs)
		}
		return "", problem.New(api.Refused, "choose another directory with --dir, or to start the existing swarm's node, run: starling agent", "%s already exists and may contain a swarm's keys", abs)
	}
	return h, nil
}

// DirFlag returns the flag with which a command in a hint selects h: " --dir D" if this command was
// given --dir, and otherwise " --swarm NAME" if that is necessary.
func (c *Env) DirFlag(h swarmdir.Dir) string {
	if c.Dir != "" {
		return " --dir " + human.ShellQuote(string(h))
	}
	all, _ := swarmdir.List() // without it, no name selects h
	if i := slices.IndexFunc(all, func(s swarmdir.Named) bool { return s.Dir.Same(h) }); i >= 0 && !SelectsWithoutFlag(c, h) {
		return " --swarm " + human.ShellQuote(all[i].Name)
	}
	return ""
}

// Keys returns the command's key store. Call it only after the flags have been parsed.
func (c *Env) Keys() *keystore.Store {
	if c.keys == nil {
		_, interactive := c.Terminal()
		c.keys = &keystore.Store{Warn: c.Warn, Ask: c.AskPassphrase, Interactive: interactive, Yes: c.Yes, Err: c.Err, CommandLine: c.CommandLine, PassphraseFile: c.PassphraseFile}
		c.keys.Signer = cmp.Or(c.Signer, os.Getenv("STARLING_SIGNER"))
	}
	return c.keys
}

// OwnNode returns the configuration of the node in the swarm directory, and its swarm's ID.
func (c *Env) OwnNode() (cfg *config.Config, swarm string, err error) {
	h, err := c.Home()
	if err != nil {
		return nil, "", err
	}
	file, err := h.ConfigFile()
	if err != nil {
		return nil, "", err
	}
	if cfg, err = config.Load(file, h.NodeEnv()); err != nil {
		var also error
		if cfg, also = config.Load(daemon.LastGood(file), os.Environ()); also != nil {
			return nil, "", err
		}
	}
	swarm, err = node.SwarmOf(cfg.Dir)
	return cfg, swarm, err
}

// TrustRoot returns the digest of the trust root to verify against. If the argument is not empty,
// TrustRoot parses it as that digest. Otherwise it returns the trust root of the local swarm, or
// nil if there is no local swarm.
func (c *Env) TrustRoot(root string) (*manifest.Digest, error) {
	if root != "" {
		d, err := manifest.ParseDigest(root)
		if err != nil {
			return nil, problem.Usage("invalid --root: " + err.Error())
		}
		return &d, nil
	}
	h, err := c.Home()
	if err != nil && c.Swarm != "" {
		return nil, err
	} else if err != nil {
		return nil, nil // there is no local swarm to compare with
	}
	if _, err := os.Stat(h.Path("node", "trust")); err != nil {
		return nil, nil
	}
	set, err := h.Trust()
	if err != nil {
		return nil, err
	}
	return new(set.Root()), nil
}
