name: two-voters-apart
about: >
  Two operators choose different voters during a partition. Each side then rejected the other side's
  bootstrap for ever (members-agree).
duration: 10m
until_stable: true
fleet: [{name: cart, count: 4}]
operators: [{name: laptop}, {name: second}]
releases: [{version: "1.0", size: 8KiB}]
story:
  - {at: 60s, voters: {pick: cart-1}}
  - {at: 70s, by: second, voters: {pick: cart-4}}
faults:
  - {at: 40s, for: 60s, partition: {groups: [second cart-3 cart-4]}}
