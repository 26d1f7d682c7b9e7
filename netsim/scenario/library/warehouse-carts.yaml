name: warehouse-carts
about: Carts in a warehouse use access points behind one network switch; roaming disconnects individual carts for seconds.
seed: 40
duration: 15m
world: {routing: star, hub: base-1}
fleet:
  - {name: cart, count: 14, model: cart-a, labels: {site: hall-1}}
  - {name: lift, count: 4, model: lift-b, labels: {site: hall-1}, device: {flash: 8MiB}}
base: {count: 2}
releases:
  - {version: "5.0", size: 2MiB, variants: [{model: cart-a}, {model: lift-b}]}
  - {version: "5.1", size: 2MiB, shared: 80%, variants: [{model: cart-a}, {model: lift-b}]}
story:
  - {after: joined, ship: {version: "5.1", canary: 10%, canary_min: 2, waves: [40%, 100%], batch: 3}}
faults:
  - {every: 30s, jitter: 10s, for: 5s, pick: random 2, clog: {}}
  - {at: 3m, pick: random 2 of model=cart-a, restart: {down: 20s}}
expect: {active: "5.1", converge_within: 14m, max_out_of_service: 5}
