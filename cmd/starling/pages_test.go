package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/rootcmd"
)

// pages returns the Markdown pages of the manual, keyed by their path in the repository.
func pages(t *testing.T) map[string]string {
	out := map[string]string{}
	for _, pattern := range []string{"*.md", "*/*.md", "*/*/*.md", "*/*/*/*.md", "node/internal/*/*/*.md"} {
		paths, err := filepath.Glob("../../" + pattern)
		require.NoError(t, err)
		for _, p := range paths {
			text, err := os.ReadFile(p)
			require.NoError(t, err)
			out[strings.TrimPrefix(p, "../../")] = string(text)
		}
	}
	require.Greater(t, len(out), 10)
	return out
}

var (
	block  = regexp.MustCompile(`(?m)^    (?:\$ )?((?:sudo )?starling .*)$`)
	inline = regexp.MustCompile("`((?:sudo )?starling [^`]+)`")
)

// Every command line in the manual parses.
func TestPagesParse(t *testing.T) {
	typed := 0
	for name, text := range pages(t) {
		if name == "cmd/docs/reference/commands.md" { // covered by TestExamplesParse
			continue
		}
		for _, m := range append(block.FindAllStringSubmatch(text, -1), inline.FindAllStringSubmatch(text, -1)...) {
			code, _, _ := strings.Cut(m[1], " #")
			code, _, _ = strings.Cut(code, " > ")
			for command := range strings.SplitSeq(code, " && ") {
				if strings.HasPrefix(command, "starling help") {
					continue
				}
				t.Log(name, command)
				if _, args, err := rootcmd.New(&cli.Env{}).Find(split(strings.TrimPrefix(command, "sudo "))[1:]); err == nil && len(args) == 0 {
					typed++ // the page only names the command, without arguments
					continue
				}
				parses(t, strings.TrimSpace(strings.Replace(command, " N", " 1", 1)))
				typed++
			}
		}
	}
	require.Greater(t, typed, 60)
}

var (
	link    = regexp.MustCompile(`\]\(([^)#:]*)(#[^)]*)?\)`)
	heading = regexp.MustCompile(`(?m)^#+ (.*)$`)
	unsaid  = regexp.MustCompile("[^a-z0-9_ -]")
)

// Every link within the manual points to an existing file and heading.
func TestPagesAreLinked(t *testing.T) {
	all := pages(t)
	for name, text := range all {
		for _, m := range link.FindAllStringSubmatch(text, -1) {
			to := filepath.Join(filepath.Dir(name), m[1])
			if m[1] == "" {
				to = name
			}
			_, err := os.Stat(filepath.Join("../..", to))
			require.NoError(t, err, "%s: %s", name, m[0])
			if m[2] == "" {
				continue
			}
			var there []string
			for _, h := range heading.FindAllStringSubmatch(all[to], -1) {
				there = append(there, "#"+strings.ReplaceAll(unsaid.ReplaceAllString(strings.ToLower(h[1]), ""), " ", "-"))
			}
			require.Contains(t, there, m[2], "%s: %s", name, m[0])
		}
	}
}
