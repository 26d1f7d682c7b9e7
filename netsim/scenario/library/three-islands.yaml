name: three-islands
about: The network splits into three partitions for a while; no robot is counted as failed, and the rollout continues.
seed: 4
duration: 20m
world: {area: [300, 100]}
fleet:
  - {name: rover, count: 9, radio: wifi-mesh, place: {grid: {from: [0, 0], to: [300, 100], columns: 9}}}
operators: [{name: operator, radio: wifi-mesh, at: [150, 0]}]
releases:
  - {version: "1.0", size: 512KiB}
  - {version: "1.1", size: 512KiB, shared: 60%}
story:
  - {after: joined, ship: {version: "1.1", install_deadline: 5m, waves: [40%, 100%], silence_deadline: 6m}}
faults:
  - {when: fetching 1.1 + 5s, for: 3m, partition: {x: [100, 200]}}
expect: {active: "1.1", converge_within: 18m}
