name: half-moves-away
about: Half of the rovers drive out of range for a few minutes, and return with an old release and an outdated swarm state.
seed: 36
duration: 20m
fleet:
  - {name: near, count: 6, radio: wifi-mesh, range: 120, place: {line: {from: [0, 0], to: [100, 0]}}}
  - {name: far, count: 6, radio: wifi-mesh, range: 120, place: {line: {from: [0, 20], to: [100, 20]}}}
base: {count: 1, radio: wifi-mesh, place: {at: [50, 10]}}
operators: [{name: operator, radio: wifi-mesh, at: [50, 0]}]
releases:
  - {version: "1.0", size: 512KiB}
  - {version: "1.1", size: 512KiB, shared: 60%}
story:
  - {after: joined, ship: {version: "1.1", waves: [50%, 100%], install_deadline: 60s, silence_deadline: 10m}}
faults:
  - {when: wave 1.1, for: 5m, pick: group=far, move: {by: [0, 600], speed: 20}}
expect: {active: "1.1", converge_within: 19m}
