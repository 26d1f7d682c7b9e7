name: keys-rotated
about: A robot is offline while the operator key is rotated three times and all clocks advance by two months; it returns and catches up without help.
duration: 30m
fleet: [{name: cart, count: 6}]
releases: [{version: "1.0", size: 64KiB}, {version: "1.1", size: 256KiB}]
story:
  - {at: 3m, rotate: first}
  - {at: 5m, rotate: second}
  - {at: 7m, rotate: third}
  - {at: 9m, ship: {version: "1.1"}}
faults:
  - {at: 1m, for: 14m, pick: cart-6, switch_off: {silent: true}}
  - {at: 2m, pick: all, clock: {jump: 20d}}
  - {at: 4m, pick: all, clock: {jump: 20d}}
  - {at: 6m, pick: all, clock: {jump: 20d}}
expect: {active: "1.1"}
