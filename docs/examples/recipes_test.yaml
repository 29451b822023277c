script: ../manual/notify/email-slack-teams-pagerduty.md#hello.tick

tests:
  - name: the first point notifies Teams
    input: hello,host=db1 value=1 10s
    expect:
      deliveries:
        - {to: teams, message: Hello from db1}
