package api

import (
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// The manual lists exactly the served routes, and marks those that are open to a group.
func TestReadmeHasTheRoutes(t *testing.T) {
	page, err := os.ReadFile("../../cmd/docs/reference/api.md")
	require.NoError(t, err)
	told := regexp.MustCompile("(?:GET|POST) /v1/[^` ]+").FindAllString(string(page), -1)
	served := slices.DeleteFunc(New(nil, Options{}).mux.patterns, func(r string) bool { return r == "/" })
	require.ElementsMatch(t, served, told)
	var marked []string
	for _, m := range regexp.MustCompile("`POST (/v1/[^` ]+)` \\+").FindAllStringSubmatch(string(page), -1) {
		marked = append(marked, m[1])
	}
	require.ElementsMatch(t, groupRoutes, marked, "what a group may do")
}
