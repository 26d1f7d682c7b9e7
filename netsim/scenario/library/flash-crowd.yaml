name: flash-crowd
about: Twelve new robots are powered on at the same time, and all download the same image.
seed: 37
duration: 15m
fleet:
  - {name: old, count: 6}
  - {name: new, count: 12, late: true}
releases:
  - {version: "1.0", size: 2MiB}
  - {version: "1.1", size: 2MiB, shared: 50%}
story:
  - {after: joined, ship: {version: "1.1", waves: [50%, 100%]}}
  - {after: done 1.1, invite: {groups: new}}
expect: {active: "1.1", converge_within: 14m, seed_sends: 1.5}
