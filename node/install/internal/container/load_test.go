package container

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSharedLayersNeedTheSameLayersBelow(t *testing.T) {
	images := func(text string) (all []Image) {
		for layers := range strings.FieldsSeq(text) {
			all = append(all, Image{Layers: strings.Split(layers, "")})
		}
		return all
	}
	for _, tt := range []struct{ next, loaded, want string }{
		{"abd", "abc", "ab"},
		{"xbc", "abc", ""},
		{"ab", "abc", "ab"},
		{"abd xy", "a xz", "ax"},
		{"abd xb", "abc", "a"}, // the second image needs b on another stack
		{"abc", "", ""},
	} {
		require.Equal(t, tt.want, strings.Join(slices.Sorted(maps.Keys(sharedLayers(images(tt.next), images(tt.loaded)))), ""), tt)
	}
}
