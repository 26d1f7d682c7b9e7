// The sources of the page are a module of their own, so that esbuild never enters Starling's.
module github.com/starling-swarm/starling/cmd/internal/ui/web

go 1.27.0

require github.com/evanw/esbuild v0.28.2

require golang.org/x/sys v0.51.0 // indirect
