name: hall-together
about: The robots of a hall must all run the same release; one of them is slow to become ready, and all activate at the same time.
seed: 82
duration: 20m
fleet:
  - {name: cart, count: 5}
  - {name: lift, count: 4, labels: {site: hall}}
releases:
  - {version: "1.0", size: 1MiB}
  - {version: "1.1", size: 1MiB}
story:
  - {after: joined, ship: {version: "1.1", waves: [50%, 100%], together: site=hall, prefetch: stage}}
faults:
  - {when: wave 1.1, for: 2m, pick: lift-2, clog: {}}
expect: {active: "1.1", converge_within: 18m}
