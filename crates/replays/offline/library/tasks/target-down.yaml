template-id: condition
vars:
  measurement: {type: string, value: up}
  crit: {type: lambda, value: '"value" == 0.0'}
  expiry: {type: duration, value: 1h}
  subject: {type: string, value: '{{ index .Tags "instance" }}'}
  problem: {type: string, value: 'cannot be scraped'}
  recovery: {type: string, value: 'can be scraped again'}
