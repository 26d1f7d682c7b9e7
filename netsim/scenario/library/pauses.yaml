name: pauses
about: Slow robots repeatedly stall for seconds, and are not declared offline (the anomaly from the Lifeguard paper).
seed: 13
duration: 12m
fleet: [{name: cart, count: 16}]
releases:
  - {version: "1.0", size: 512KiB}
  - {version: "1.1", size: 512KiB, shared: 50%}
story:
  - {after: joined, ship: {version: "1.1", waves: [50%, 100%]}}
faults:
  - {every: 20s, times: 20, for: 8192ms, pick: random 4, pause: {}}
expect: {active: "1.1", converge_within: 11m}
