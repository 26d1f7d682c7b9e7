package main

import (
	"bytes"
	"flag"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/.ci/promise"
)

var update = flag.Bool("update", false, "add what is new to the lists in testdata/since")

// flagLine matches a flag in the output of --help, and the name of its value.
var flagLine = regexp.MustCompile(`(?m)^  -(\S+)( \S+)?`)

// Users' units and scripts depend on these flags.
func TestFlags(t *testing.T) {
	var help bytes.Buffer
	require.Zero(t, run([]string{"--help"}, nil, &help, &help))
	var lines []string
	for _, m := range flagLine.FindAllStringSubmatch(help.String(), -1) {
		line := "starlingd --" + m[1]
		if m[2] != "" {
			line += " VALUE"
		}
		lines = append(lines, line)
	}
	promise.Check(t, *update, "flags", lines)
}
