package config

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSetPreservesCommentsAndLayout(t *testing.T) {
	unit := []string{"components", "app", "unit"}
	for name, c := range map[string]struct {
		path      []string
		value     string
		text, out string
	}{
		"an empty file":       {unit, "nav.service", "", "components:\n  app:\n    unit: nav.service\n"},
		"comments alone":      {unit, "nav.service", "# my robot", "# my robot\ncomponents:\n  app:\n    unit: nav.service\n"},
		"no such section":     {unit, "nav.service", "dir: /x # where\n", "dir: /x # where\n\ncomponents:\n  app:\n    unit: nav.service\n"},
		"no such component":   {unit, "nav.service", "components:\n  # maps\n  maps: {}\ndir: /x\n", "components:\n  # maps\n  maps: {}\n  app:\n    unit: nav.service\ndir: /x\n"},
		"in blocks":           {unit, "nav.service", "components:\n  app: # flies\n    # every second\n    min_healthy: 3s\n", "components:\n  app: # flies\n    # every second\n    min_healthy: 3s\n    unit: nav.service\n"},
		"in braces":           {unit, "nav.service", "name: é\ncomponents: {app: {min_healthy: 3s}} # é\n", "name: é\ncomponents: {app: {unit: nav.service, min_healthy: 3s}} # é\n"},
		"in empty braces":     {unit, "nav.service", "components:\n  app: {}\n", "components:\n  app: {unit: nav.service}\n"},
		"nothing behind it":   {unit, "nav.service", "components:\n  app: # mine\n  maps: {}\n", "components:\n  app: # mine\n    unit: nav.service\n  maps: {}\n"},
		"no section behind":   {unit, "nav.service", "dir: /x\ncomponents:\n", "dir: /x\ncomponents:\n  app:\n    unit: nav.service\n"},
		"another value":       {unit, "nav.service", "components:\n  app: {unit: 'old one.service' , run: [a]}\n", "components:\n  app: {unit: nav.service , run: [a]}\n"},
		"at the top":          {[]string{"base"}, "false", "dir: /x\nbase: true  # for now\n", "dir: /x\nbase: false  # for now\n"},
		"lines of Windows":    {unit, "nav.service", "# a\r\ncomponents:\r\n  # b\r\n  app:\r\n    run: [a]\r\n", "# a\r\ncomponents:\r\n  # b\r\n  app:\r\n    run: [a]\r\n    unit: nav.service\r\n"},
		"no line at its end":  {unit, "nav.service", "components:\n  app:", "components:\n  app:\n    unit: nav.service\n"},
		"with capitals":       {unit, "nav.service", "Components:\n  app:\n    Unit: old.service\n", "Components:\n  app:\n    Unit: nav.service\n"},
		"indented by tabs":    {unit, "nav.service", "components:\n\tapp:\n\t\trun: [a]\n", "components:\n  app:\n    run: [a]\n    unit: nav.service\n"},
		"two lines":           {unit, "nav.service", "components:\n  app:\n    unit: >\n      old\n      .service\n", "components:\n  app:\n    unit: nav.service\n"},
		"two documents":       {[]string{"base"}, "true", "dir: x\n---\ndir: y\n", "dir: x\nbase: true\n---\ndir: y\n"},
		"after a list":        {[]string{"base"}, "true", "seeds:\n- a\n- b\n# end\n", "seeds:\n- a\n- b\nbase: true\n# end\n"},
		"JSON":                {[]string{"base"}, "true", "{\n  \"dir\": \"x\"\n}\n", "{base: true, \n  \"dir\": \"x\"\n}\n"},
		"a path with a space": {[]string{"dir"}, `"/a b"`, "dir: x y\n", "dir: \"/a b\"\n"},
	} {
		t.Run(name, func(t *testing.T) {
			out, err := Set([]byte(c.text), c.value, c.path...)
			require.NoError(t, err)
			require.Equal(t, c.out, string(out))
		})
	}
}

func TestSetLeavesAloneWhatItCannotChangeSafely(t *testing.T) {
	for name, text := range map[string]string{
		"an anchor":       "x: &a {run: [b]}\ncomponents: {app: *a}\n",
		"no mapping":      "components: [app]\n",
		"no YAML":         "components: {app: \n",
		"a shared block":  "components:\n  app: &a\n    run: [b]\n  maps: *a\n",
		"a list of words": "- a\n",
	} {
		t.Run(name, func(t *testing.T) {
			out, err := Set([]byte(text), "nav.service", "components", "app", "unit")
			require.ErrorIs(t, err, ErrConfig)
			require.ErrorContains(t, err, "set components.app.unit: nav.service manually")
			require.Nil(t, out)
		})
	}
}

func TestWordReadsBackAsItself(t *testing.T) {
	for _, s := range []string{"/var/lib/starling", "nav", "", "yes", "true", "1.0", "0755", "null", "~", "-", "a b", "ä", "x: y", "# x", "'"} {
		c, err := Parse([]byte("dir: " + Word(s) + "\n"))
		require.NoError(t, err, s)
		require.Equal(t, s, c.Dir)
	}
	require.Equal(t, "/var/lib/starling", Word("/var/lib/starling"))
}
