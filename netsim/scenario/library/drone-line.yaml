name: drone-line
about: Drones form a line in which each reaches only its neighbours; the image travels along the line hop by hop.
seed: 41
duration: 30m
world: {profile: mesh}
fleet:
  - {name: drone, count: 8, model: quad, radio: wifi-mesh, range: 120, place: {line: {from: [0, 0, 30], to: [560, 0, 30]}}}
operators: [{name: operator, radio: wifi-mesh, at: [-50, 0]}]
releases:
  - {version: "3.0", size: 512KiB}
  - {version: "3.1", size: 512KiB, shared: 70%}
story:
  - {after: joined, ship: {version: "3.1", waves: [50%, 100%], prefetch: all}}
faults:
  - {at: 8m, for: 1m, pick: drone-4, clog: {}}
expect: {active: "3.1", converge_within: 28m, seed_sends: 1.5}
