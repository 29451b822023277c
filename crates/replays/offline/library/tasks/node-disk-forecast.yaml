template-id: node_forecast
