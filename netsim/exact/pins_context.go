package exact

import _ "embed"

//go:embed context.go.txt
var contextCode string

// contextPatches make the order in which the children of a context are cancelled depend only on the
// seed.
var contextPatches = []Patch{
	{
		Name: "children", File: "context/context.go",
		Why:  "they are kept in a map by address, and whoever looks at a run moves addresses",
		find: "\tchildren map[canceler]struct{}",
		with: "\texactAt int\n\tchildren exactChildren",
	},
	{
		Name: "children-add", File: "context/context.go",
		Why:  "where one comes",
		find: "\t\t\tif p.children == nil {\n\t\t\t\tp.children = make(map[canceler]struct{})\n\t\t\t}\n\t\t\tp.children[child] = struct{}{}\n",
		with: "\t\t\tp.children.add(child)\n",
	},
	{
		Name: "children-remove", File: "context/context.go",
		Why:  "where it goes",
		find: "delete(p.children, child)",
		with: "p.children.remove(child)",
	},
	{
		Name: "children-end", File: "context/context.go",
		Why:  "where all end",
		find: "for child := range c.children {",
		with: "for _, child := range c.children.shuffled() {",
	},
	{
		Name: "children-place", File: "context/context.go",
		Why:  "each knows its place",
		find: "type canceler interface {\n",
		with: "type canceler interface {\n\texactPlace() *int\n",
	},
	{
		Name: "children-list", File: "context/context.go",
		Why:  "what the edits above need",
		find: "\t\"time\"\n)\n",
		with: "\t\"time\"\n\t_ \"unsafe\"\n)\n\n" + contextCode,
	},
}
