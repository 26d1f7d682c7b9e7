name: week-away
about: A robot is switched off without a word for a week, is named as missing, and catches up when it is back.
duration: 8d
world: {profile: narrow}
fleet: [{name: cart, count: 5}]
releases: [{version: "1.0", size: 64KiB}, {version: "1.1", size: 256KiB}]
story: [{at: 1h, ship: {version: "1.1"}}]
faults: [{at: 10m, for: 7d, pick: cart-5, switch_off: {silent: true}}]
expect: {active: "1.1"}
