name: most-are-off
about: Most robots have been off for ten minutes when canaries are drawn.
duration: 12m
fleet: [{name: cart, count: 16}]
releases: [{version: "1.0", size: 64KiB}, {version: "1.1", size: 256KiB}]
story: [{at: 11m, ship: {version: "1.1", canary_min: 2}}]
faults: [{when: joined, pick: 10 of robots but voters, switch_off: {silent: true}}]
