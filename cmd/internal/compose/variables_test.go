package compose

import (
	"encoding/json"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/template"
	"github.com/stretchr/testify/require"
)

func randomTemplate(r *rand.Rand, depth int) (text string) {
	pick := func(all ...string) string { return all[r.IntN(len(all))] }
	for range r.IntN(5) {
		name := pick("SET", "EMPTY", "UNSET")
		switch r.IntN(4) {
		case 0:
			text += pick("$"+name+"/", "${"+name+"}")
		case 1:
			if depth < 2 {
				text += "${" + name + pick("-", ":-", "+", ":+") + randomTemplate(r, depth+1) + "}"
			}
		default:
			text += pick("a", "$$", "$ ", " ", ":", "010", "no", "1.10", "#", "'", `"`, "=", "東京\u3000")
			if depth == 0 {
				text += pick("", "", "\n", "\t", "{x}", "\n ")
			}
		}
	}
	return text
}

// A value means the same to Docker before and after staging, whether it is resolved or kept.
func TestValuesKeepTheirMeaning(t *testing.T) {
	values := map[string]string{"SET": "x$y", "EMPTY": ""}
	docker := func(text string) string {
		out, err := template.Substitute(text, func(name string) (string, bool) { v, ok := values[name]; return v, ok })
		require.NoError(t, err, text)
		return out
	}
	r := rand.New(rand.NewPCG(1, 2))
	words := []string{"\n\tx", "\tx\ny", " x\ny", "\n"}
	for range 2000 {
		words = append(words, randomTemplate(r, 0))
	}
	list, err := json.Marshal(words)
	require.NoError(t, err)
	l := newLaptop(t, files{"compose.yaml": `services: {nav: {image: "nav:1", command: ` + string(list) + "}}"})
	l.stage()
	kept, vars := as[[]any](l.value("services.nav.command")), variables{values: values}
	for i, word := range words {
		require.Equal(t, docker(word), docker(as[string](kept[i])), "%q", word)
		require.Equal(t, docker(word), docker(unmark(vars.preview(strings.ReplaceAll(word, "$", mark)))), "%q", word)
	}
}

func FuzzPreview(f *testing.F) {
	f.Add("${A:-${B:+x}}:$$c$D{")
	f.Fuzz(func(t *testing.T, text string) {
		vars := variables{values: map[string]string{"A": "a"}}
		once := vars.preview(strings.ReplaceAll(text, "$", mark))
		require.Equal(t, once, vars.preview(once))
	})
}
