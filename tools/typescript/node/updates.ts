// Finds each function of `tx.update` that cannot change its state (Z33). It passes the check of the types, and the
// event would end as applied with a part of its work undone. In doubt a function counts as able to change.
import { relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";

import ts from "typescript";

const TX = fileURLToPath(new URL("../src/tx.ts", import.meta.url));

const OPTIONS: ts.CompilerOptions = {
    strict: true,
    allowJs: true,
    target: ts.ScriptTarget.ES2023,
    lib: ["lib.es2023.d.ts"],
    module: ts.ModuleKind.Preserve,
    types: [],
};

/** These methods of an array leave it as it is. */
const COPYING = new Set(["concat", "filter", "slice", "toReversed", "toSorted", "toSpliced", "with"]);

const DEPTH_MAX = 3;

/** Parsing takes most of the time, so a file that is unchanged at the next save keeps its tree. */
const parsed = new Map<string, ts.SourceFile>();

/** Throws an error with a line for each such function in these files. */
export function checkUpdates(files: string[]): void {
    const program = programOf(files);
    const checker = program.getTypeChecker();
    const mistakes: string[] = [];
    for (const file of files.flatMap((name) => program.getSourceFile(name) ?? [])) {
        for (const call of descendants(file).filter(ts.isCallExpression)) {
            const change = changeOf(call, checker);
            const mistake = change && new StateUses(change, checker).mistake();
            if (mistake) {
                const source = mistake.at.getSourceFile();
                const { line } = source.getLineAndCharacterOfPosition(mistake.at.getStart());
                mistakes.push(`${relative(".", source.fileName)}:${line + 1}: ${mistake.why}. ${REMEDY}`);
            }
        }
    }
    if (mistakes.length > 0) {
        throw new Error([...new Set(mistakes)].join("\n"));
    }
}

const REMEDY = "Assign to its fields, as in (it) => { it.balance -= amount; }. To read it, use tx.get";

function programOf(files: string[]): ts.Program {
    const host = ts.createCompilerHost(OPTIONS);
    host.getSourceFile = (name, version) => {
        const text = host.readFile(name);
        if (text !== undefined && parsed.get(name)?.text !== text) {
            parsed.set(name, ts.createSourceFile(name, text, version, true));
        }
        return text === undefined ? undefined : parsed.get(name);
    };
    return ts.createProgram(files, OPTIONS, host);
}

function descendants(node: ts.Node, found: ts.Node[] = []): ts.Node[] {
    found.push(node);
    node.forEachChild((child) => void descendants(child, found));
    return found;
}

type Change = ts.ArrowFunction | ts.FunctionExpression | ts.FunctionDeclaration;

/** The function that this call gives to `tx.update`, if it is such a call and its source is known. */
function changeOf({ expression, arguments: [, given] }: ts.CallExpression, checker: ts.TypeChecker): Change | undefined {
    if (!given || !ts.isPropertyAccessExpression(expression) || expression.name.text !== "update") {
        return undefined;
    }
    const method = checker.getSymbolAtLocation(expression.name)?.valueDeclaration;
    if (!method || resolve(method.getSourceFile().fileName) !== TX) {
        return undefined;
    }
    return functionOf(given, checker);
}

function functionOf(given: ts.Node, checker: ts.TypeChecker): Change | undefined {
    const [signature, ...others] = checker.getTypeAtLocation(given).getCallSignatures();
    const found = others.length === 0 ? signature?.declaration : undefined;
    return found && (ts.isArrowFunction(found) || ts.isFunctionExpression(found) || ts.isFunctionDeclaration(found)) && found.body
        ? found
        : undefined;
}

/** What one function does with the state that it gets. */
class StateUses {
    /** An assignment to the parameter, or to a variable that was taken out of it. */
    private lost?: ts.Identifier;
    /** A variable that has kept the state, where it changes a field behind the function. */
    private late?: ts.Identifier;

    constructor(
        private readonly change: Change,
        private readonly checker: ts.TypeChecker,
        /** How many calls lie between the function of `update` and this one. */
        private readonly depth = 0,
    ) {}

    mistake(): { at: ts.Node; why: string } | undefined {
        const [state] = this.change.parameters;
        const mayChange = state !== undefined && this.mayChangeBy(state.name, true);
        if (this.lost) {
            return { at: this.lost, why: `this assigns to the variable \`${this.lost.text}\`, which does not change the state` };
        }
        if (this.late) {
            return { at: this.late, why: `this changes \`${this.late.text}\` after \`update\` has stored the state` };
        }
        return mayChange ? undefined : { at: this.change, why: "this function of `update` cannot change its state" };
    }

    private mayChangeBy(name: ts.BindingName, isParameter: boolean): boolean {
        if (!ts.isIdentifier(name)) {
            const parts = [...name.elements].filter(ts.isBindingElement);
            return parts.map((part) => this.mayChangeBy(part.name, isParameter)).includes(true);
        }
        const symbol = this.checker.getSymbolAtLocation(name);
        const uses = descendants(this.change)
            .filter(ts.isIdentifier)
            .filter((use) => use !== name && use.text === name.text && this.symbolOf(use) === symbol);
        if (isParameter) {
            this.lost ??= uses.find(isAssigned);
            this.late ??= uses.map((use) => this.lateChangeOf(use)).find(Boolean);
        }
        return uses.some((use) => !isAssigned(use) && this.mayChangeThrough(use));
    }

    /** For `kept = it`. A variable that is used as a whole later may be stored again, or get another value. */
    private lateChangeOf(use: ts.Identifier): ts.Identifier | undefined {
        const { parent } = use;
        if (!ts.isBinaryExpression(parent) || parent.right !== use || !isAssigned(parent.left) || !ts.isIdentifier(parent.left)) {
            return undefined;
        }
        const keeper = this.symbolOf(parent.left);
        const later = descendants(use.getSourceFile())
            .filter(ts.isIdentifier)
            .filter((name) => name.pos >= this.change.end && this.symbolOf(name) === keeper);
        return later.every(fieldOf) ? later.find((name) => isAssigned(fieldOf(name) ?? name)) : undefined;
    }

    private symbolOf(use: ts.Identifier): ts.Symbol | undefined {
        return ts.isShorthandPropertyAssignment(use.parent)
            ? this.checker.getShorthandAssignmentValueSymbol(use.parent)
            : this.checker.getSymbolAtLocation(use);
    }

    /** Whether the state may change by what happens to this value, which is the state or holds a part of it. */
    private mayChangeThrough(value: ts.Node): boolean {
        const { parent } = value;
        if (!this.isObject(this.checker.getTypeAtLocation(value))) {
            return false;
        }
        if ((ts.isPropertyAccessExpression(parent) || ts.isElementAccessExpression(parent)) && parent.expression === value) {
            const call = parent.parent;
            if (ts.isCallExpression(call) && call.expression === parent) {
                return !(ts.isPropertyAccessExpression(parent) && COPYING.has(parent.name.text)) || this.mayChangeThrough(call);
            }
            return isAssigned(parent) || this.mayChangeThrough(parent);
        }
        if (ts.isCallExpression(parent) && parent.expression !== value) {
            return this.mayChangeIn(parent, parent.arguments.findIndex((argument) => argument === value));
        }
        if (ts.isVariableDeclaration(parent) && parent.initializer === value) {
            return this.mayChangeBy(parent.name, false);
        }
        if (ts.isSpreadAssignment(parent) || ts.isSpreadElement(parent) || ts.isPropertyAssignment(parent)) {
            return ts.isCallLikeExpression(parent.parent) || this.mayChangeThrough(parent.parent);
        }
        if (ts.isParenthesizedExpression(parent) || ts.isNonNullExpression(parent) || ts.isArrayLiteralExpression(parent)) {
            return this.mayChangeThrough(parent);
        }
        const returnedBy = ts.isReturnStatement(parent) ? ts.findAncestor(parent, ts.isFunctionLike) : parent;
        return returnedBy !== this.change && !ts.isExpressionStatement(parent);
    }

    /** The same for an argument of a call. The result may hold it, too. */
    private mayChangeIn(call: ts.CallExpression, place: number): boolean {
        if (call.expression.getText() === "Object.assign") {
            return place === 0 || this.mayChangeThrough(call);
        }
        // A method or a parameter may be another function when it runs.
        const declared = this.checker.getSymbolAtLocation(call.expression)?.valueDeclaration;
        const isFixed = ts.isIdentifier(call.expression) && !(declared && (ts.isParameter(declared) || ts.isBindingElement(declared)));
        const called = isFixed && this.depth < DEPTH_MAX ? functionOf(call.expression, this.checker) : undefined;
        const parameter = called?.parameters[place];
        if (!called || !parameter || called.parameters.some((it) => it.dotDotDotToken ?? it.name.getText() === "this")) {
            return true;
        }
        return new StateUses(called, this.checker, this.depth + 1).mayChangeBy(parameter.name, false) || this.mayChangeThrough(call);
    }

    /** An id is typed as an object, and is a string. */
    private isObject(type: ts.Type): boolean {
        const { BigIntLike, BooleanLike, Null, NumberLike, StringLike, Undefined } = ts.TypeFlags;
        if (type.isUnion()) {
            return type.types.some((part) => this.isObject(part));
        }
        const plain = BigIntLike | BooleanLike | Null | NumberLike | StringLike | Undefined;
        return (type.flags & plain) === 0 && type.getSymbol()?.name !== "Id";
    }
}

/** `kept.balance` or `kept!.balance`, of `kept`. */
function fieldOf(name: ts.Node): ts.Node | undefined {
    const { parent } = name;
    if (ts.isNonNullExpression(parent)) {
        return fieldOf(parent);
    }
    return ts.isPropertyAccessExpression(parent) && parent.expression === name ? parent : undefined;
}

/** Whether it is the target of an assignment, of `++` or of `delete`, alone or within a pattern. */
function isAssigned(node: ts.Node): boolean {
    const { parent } = node;
    const { FirstAssignment, LastAssignment, MinusMinusToken, PlusPlusToken } = ts.SyntaxKind;
    if (ts.isBinaryExpression(parent)) {
        return parent.left === node && parent.operatorToken.kind >= FirstAssignment && parent.operatorToken.kind <= LastAssignment;
    }
    if (ts.isPrefixUnaryExpression(parent) || ts.isPostfixUnaryExpression(parent)) {
        return parent.operator === PlusPlusToken || parent.operator === MinusMinusToken;
    }
    if (ts.isForOfStatement(parent) || ts.isForInStatement(parent)) {
        return parent.initializer === node;
    }
    const wrappers = [
        ts.isParenthesizedExpression,
        ts.isNonNullExpression,
        ts.isAssertionExpression,
        ts.isArrayLiteralExpression,
        ts.isObjectLiteralExpression,
        ts.isObjectLiteralElement,
        ts.isSpreadElement,
    ];
    return ts.isDeleteExpression(parent) || (wrappers.some((is) => is(parent)) && isAssigned(parent));
}
