// Starts `kapacitor lsp`, which does all the work.
const { workspace } = require('vscode');
const { LanguageClient } = require('vscode-languageclient/node');

let client;

exports.activate = () => {
  const command = workspace.getConfiguration('tickscript').get('command');
  const server = { command, args: ['lsp'] };
  client = new LanguageClient('tickscript', 'TICKscript', server, {
    documentSelector: [{ language: 'tickscript' }],
  });
  return client.start();
};

exports.deactivate = () => client?.stop();
